/** The first Ctrl-C or SIGTERM requests a clean shutdown. The second ends the process immediately. */
import { setTimeout as sleep } from 'node:timers/promises'
import { limits } from '../../node/index.ts'
import { note, paint } from '../output.ts'

/**
 * Returns a signal that aborts when a shutdown is requested. If the terminal closes, the user cannot press Ctrl-C
 * again, so the process exits `hungUpMs` later. Node does not reveal whether SIGHUP is ignored (`nohup`), so SIGHUP is
 * ignored here if no output goes to a terminal.
 */
export function stopSignal(
  onTerminal = process.stdout.isTTY || process.stderr.isTTY,
  hungUpMs = 2 * limits.groupLeaseMs,
): AbortSignal {
  const asked = new AbortController()
  const onSignal = () => {
    if (asked.signal.aborted) process.exit(130)
    asked.abort()
    if (process.stderr.isTTY) note(paint('dim', '\nstopping; once more to stop at once'))
  }
  // Windows has no SIGTERM. Its service managers send Ctrl-C or Ctrl-Break.
  for (const name of ['SIGINT', 'SIGTERM', 'SIGBREAK'] as const) process.on(name, onSignal)
  process.on('SIGHUP', () => {
    // The shell and the terminal may both send SIGHUP, so a second SIGHUP must not end the process.
    if (!onTerminal) return
    asked.abort()
    setTimeout(() => process.exit(129), hungUpMs).unref()
  })
  return asked.signal
}

/**
 * Waits for `starting`. Exits the process if the start is still pending `patienceMs` after `stop`, for example on a
 * disk that hangs.
 */
export async function started<T>(starting: Promise<T>, stop: AbortSignal, patienceMs = 3_000): Promise<T> {
  const over = new AbortController()
  aborted(stop)
    .then(() => sleep(patienceMs, undefined, { signal: over.signal }))
    .then(
      () => process.exit(130),
      // The sleep was cancelled, because the start has ended.
      () => undefined,
    )
  try {
    return await starting
  } finally {
    over.abort()
  }
}

export function aborted(signal: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    if (signal.aborted) resolve()
    else signal.addEventListener('abort', () => resolve(), { once: true })
  })
}
