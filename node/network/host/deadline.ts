import type { Clock } from '../../base/ports.ts'

/** Works like `AbortSignal.timeout`, but uses the given clock instead of the real one. */
function deadline(clock: Clock, ms: number): { signal: AbortSignal; clear(): void } {
  const controller = new AbortController()
  const timer = clock.after(ms, () => controller.abort(new DOMException(`not done within ${ms} ms`, 'TimeoutError')))
  return { signal: controller.signal, clear: () => timer.cancel() }
}

export async function within<T>(clock: Clock, ms: number, act: (signal: AbortSignal) => Promise<T>): Promise<T> {
  const limit = deadline(clock, ms)
  try {
    return await act(limit.signal)
  } finally {
    limit.clear()
  }
}

/** Settles like `work`, but rejects as soon as `signal` is aborted. The work itself goes on. */
export function raceSignal<T>(work: Promise<T>, signal: AbortSignal): Promise<T> {
  return new Promise((resolve, reject) => {
    const onAbort = () => reject(signal.reason)
    if (signal.aborted) onAbort()
    signal.addEventListener('abort', onAbort, { once: true })
    work.finally(() => signal.removeEventListener('abort', onAbort)).then(resolve, reject)
  })
}
