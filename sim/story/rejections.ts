/**
 * Makes an unhandled rejection in a simulation fail only that run. A test runner's own listener would end the test at
 * once, while its seeds go on and the timers are still virtual.
 */

/** Rejections for which `isOurs` is false still go to the runner. Returns a function that restores its listeners. */
export function catchRejections(isOurs: () => boolean, fail: (error: unknown) => void): () => void {
  const listeners = process.rawListeners('unhandledRejection') as NodeJS.UnhandledRejectionListener[]
  const onRejection: NodeJS.UnhandledRejectionListener = (error, promise) => {
    if (isOurs()) return fail(error)
    if (listeners.length === 0) throw error
    for (const listener of listeners) listener(error, promise)
  }
  for (const listener of listeners) process.off('unhandledRejection', listener)
  process.on('unhandledRejection', onRejection)
  return () => {
    process.off('unhandledRejection', onRejection)
    for (const listener of listeners) process.on('unhandledRejection', listener)
  }
}
