/** Clients in Java, and the libraries that they need. */
import { spawn } from 'node:child_process'
import { existsSync } from 'node:fs'
import { basename, delimiter } from 'node:path'
import { createInterface } from 'node:readline'
import { programOf } from './daemon.ts'

export interface JavaClient extends Disposable {
  /** Resolves with the task's duration in ms. */
  run(...task: (string | number | boolean)[]): Promise<number>
}

/** Returns the version of the first library whose name begins with `prefix`. Undefined without that library or Java. */
export function jarVersionIn(classPath: string, prefix: string): string | undefined {
  const found = classPath.split(delimiter).find((jar) => basename(jar).startsWith(prefix) && existsSync(jar))
  return programOf('java') === undefined ? undefined : /-([\d.]+)\.jar$/.exec(found ?? '')?.[1]
}

/** Starts a program that reads a task from each line, and prints its duration. Other output is its log. */
export function javaClient(args: readonly string[]): JavaClient {
  const program = spawn('java', args)
  const lines = createInterface(program.stdout)[Symbol.asyncIterator]()
  let log = ''
  const keep = (text: unknown) => {
    log = `${log}${text}`.slice(-2_000)
  }
  program.stderr.on('data', keep)
  program.stdin.on('error', keep)
  return {
    async run(...task) {
      program.stdin.write(`${task.join(' ')}\n`)
      for (let line = await lines.next(); !line.done; line = await lines.next()) {
        if (Number(line.value) > 0) return Number(line.value)
        keep(`${line.value}\n`)
      }
      throw new Error(`the client has failed at ${task.join(' ')}: ${log}`)
    },
    [Symbol.dispose]: () => void program.kill(),
  }
}
