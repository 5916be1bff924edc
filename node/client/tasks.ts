import { apiErrors } from '../gateway/http/failures.ts'
import { systemClock } from '../network/host/system.ts'

/** Lets work go on in the background. A client has no event log, so an unexpected error becomes a process warning. */
export function runTask(name: string, work: Promise<unknown> | undefined): void {
  systemClock.tasks.run(name, work, apiErrors)
}
