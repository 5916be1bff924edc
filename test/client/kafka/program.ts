/** Runs client programs as child processes, which end with their test. */
import { spawn } from 'node:child_process'
import { join } from 'node:path'
import type { Writable } from 'node:stream'
import { linesOf } from '../../helper/process.ts'
import type { TestTools } from '../../helper/suite.ts'
import { until } from '../../helper/until.ts'

export type Command = readonly [command: string, ...args: string[]]

export interface Running {
  readonly stdin: Writable
  /** The complete lines that the program has printed so far. */
  lines(): string[]
  /** Resolves with all lines. Rejects with the end of the program's log if the exit code is not 0. */
  readonly ended: Promise<string[]>
  /** Waits for a condition. Rejects with the end of the program's log if the program ends, or after a timeout. */
  until(condition: () => unknown, what: string): Promise<void>
  /** Asks the program to end, and waits until it has ended. */
  stop(): Promise<void>
}

const logCharsMax = 6_000
const waitMs = 120_000

export function place(file: string): string {
  return join(import.meta.dirname, file)
}

export function start({ use }: Pick<TestTools, 'use'>, [command, ...args]: Command): Running {
  const child = spawn(command, args)
  let [output, log, hasEnded] = ['', '', false]
  child.stdout.setEncoding('utf8').on('data', (text) => {
    output += text
  })
  child.stderr.setEncoding('utf8').on('data', (text) => {
    log = (log + text).slice(-logCharsMax)
  })
  // A program may end without reading its input.
  child.stdin.on('error', () => {})
  const failure = (what: string) => new Error(`${what}\n${output.slice(-logCharsMax / 4)}\n${log}`)
  const ended = new Promise<string[]>((resolve, reject) => {
    child.on('error', reject)
    child.on('close', (code) => (code === 0 ? resolve(linesOf(output)) : reject(failure(`${command}: exit ${code}`))))
  })
  const onEnded = () => {
    hasEnded = true
  }
  const settled = ended.then(onEnded, onEnded)
  const end = (signal: NodeJS.Signals) => {
    child.kill(signal)
    return settled
  }
  use(() => end('SIGKILL'))
  return {
    stdin: child.stdin,
    lines: () => linesOf(output),
    ended,
    stop: () => end('SIGTERM'),
    async until(condition, what) {
      await until(async () => hasEnded || (await condition()), waitMs, what).catch((error) => {
        throw failure(error.message)
      })
      if (hasEnded) throw failure(`${command} ended before this was true: ${what}`)
    },
  }
}

/** Runs a program to its end, and resolves with the lines that it printed. */
export function run(tools: Pick<TestTools, 'use'>, command: Command, input = ''): Promise<string[]> {
  const { stdin, ended } = start(tools, command)
  stdin.end(input)
  return ended
}

/** Whether a command works here, such as one that prints the version of a client. */
export function works(command: Command): Promise<boolean> {
  return run({ use: (resource) => resource }, command).then(
    () => true,
    () => false,
  )
}
