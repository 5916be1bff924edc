/**
 * Services whose clients are in one Java program. The program reads `open NAME PORT PORT` and `send NAME TEXT`, and
 * answers each with `done NAME`. It prints `got NAME TEXT` for each message that a worker receives.
 */
import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process'
import { createInterface } from 'node:readline'
import type { OpenService, Place } from './load.ts'

interface Open {
  place: Place
  task: PromiseWithResolvers<void>
}

/** The program runs from the first service's start until the last one closes. */
export function javaService(args: readonly string[]): OpenService {
  const services = new Map<string, Open>()
  let program: ChildProcessWithoutNullStreams | undefined
  const run = (place: Place, verb: string, rest: string) => {
    const task = Promise.withResolvers<void>()
    services.set(place.name, { place, task })
    program ??= start(args, services)
    program.stdin.write(`${verb} ${place.name} ${rest}\n`)
    return task.promise
  }
  const close = async ({ name }: Place) => {
    services.delete(name)
    if (services.size > 0) return
    program?.removeAllListeners('close').kill()
    program = undefined
  }
  return async (place) => {
    await run(place, 'open', `${place.ports.sender} ${place.ports.worker}`).catch(async (error) => {
      await close(place)
      throw error
    })
    return { send: (text) => run(place, 'send', text), close: () => close(place) }
  }
}

function start(args: readonly string[], services: ReadonlyMap<string, Open>): ChildProcessWithoutNullStreams {
  const program = spawn('java', args)
  let log = ''
  const keep = (text: unknown) => {
    log = `${log}${text}\n`.slice(-2_000)
  }
  program.stderr.on('data', keep)
  program.stdin.on('error', keep)
  createInterface(program.stdout).on('line', (line) => {
    const [verb, name = '', text = ''] = line.split(' ', 3)
    if (verb === 'done') services.get(name)?.task.resolve()
    else if (verb === 'got') services.get(name)?.place.onMessage(text)
    else keep(line)
  })
  return program.on('close', () => {
    const error = new Error(`the client has failed: ${log}`)
    for (const { place, task } of services.values()) {
      place.onError(error)
      task.reject(error)
    }
  })
}
