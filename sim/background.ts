/** The simulator's own work that no caller awaits: applications, faults and samplers. */

type OnFailure = (error: unknown) => void

/** Outside a simulated world, a failure is an uncaught exception. */
let onFailure: OnFailure = (error) =>
  process.nextTick(() => {
    throw error
  })

/** Lets `work` go on. An error fails the run. The work need not end, because its process can die first. */
export function background(work: Promise<unknown> | undefined): void {
  work?.catch(onFailure)
}

/** Sends the errors of work that starts from now on to `handler`, until the returned function is called. */
export function catchBackground(handler: OnFailure): () => void {
  const before = onFailure
  onFailure = handler
  return () => {
    onFailure = before
  }
}
