/**
 * Tells Ctrl-C from a SIGINT that was sent to this process alone. A terminal signals the whole process group, so the
 * command has that signal already, and many programs skip their clean-up at a second one. Node does not reveal a
 * signal's sender. An idle process in the same group shows it instead, because only the terminal's signal ends it.
 */
import { spawn } from 'node:child_process'
import type { Socket } from 'node:net'
import { isWindows } from '../process/signal-tree.ts'

const witnessMs = 200

/** Calls `act` for each SIGINT that the other processes of this group have not got. */
export function onOwnInterrupt(act: () => void): void {
  // Windows has only the console's Ctrl-C.
  if (isWindows) return void process.on('SIGINT', () => undefined)
  let sharedAt = Number.NEGATIVE_INFINITY
  const watch = () => {
    const witness = spawn('/bin/sh', ['-c', 'read line'], { stdio: ['pipe', 'ignore', 'ignore'] })
    for (const handle of [witness, witness.stdin as Socket]) handle.unref()
    // Without a shell, every signal is passed on.
    witness.on('error', () => undefined)
    witness.on('exit', (_, signal) => {
      if (signal !== 'SIGINT') return
      sharedAt = performance.now()
      watch()
    })
  }
  watch()
  process.on('SIGINT', () => {
    const since = performance.now() - witnessMs
    setTimeout(() => sharedAt < since && act(), witnessMs)
  })
}
