/** Under faults, any call can fail with one of Grapevine's errors. Every other error is a bug, and fails the run. */
import { expecting } from '../../node/base/tasks.ts'
import { isError } from '../../node/index.ts'

export const ifRefused = expecting((error) => isError(error))

export async function succeeds(call: Promise<unknown>): Promise<boolean> {
  return (await call.then(() => true, ifRefused)) ?? false
}
