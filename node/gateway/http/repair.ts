/**
 * Admits an administrator to a peer without a majority, so that the cluster can be repaired from afar. The peer cannot
 * tell lost members from a network partition, so it may admit an administrator whom the majority has deleted since.
 * See docs/operate/security.md, "Roles".
 */
import { isError } from '../../base/errors.ts'
import { expecting } from '../../base/tasks.ts'
import type { Broker } from '../contract.ts'
import type { Caller } from './caller.ts'

interface Attempt {
  /** Checks the credentials against the users that this peer knows now. */
  identify(): Promise<Caller>
  /** Waits for the barrier that the request usually needs. */
  pass(): Promise<void> | undefined
  /** If true, an administrator does not wait for that barrier. */
  readonly isLost: boolean
}

/** Without a majority, all other callers get `NoMajority`, because their passwords may have changed meanwhile. */
export async function admitForRepair(view: Broker['view'], { identify, pass, isLost }: Attempt): Promise<Caller> {
  const findAdministrator = async (): Promise<Caller | undefined> => {
    const caller = await identify().catch(expecting('ApiFailed'))
    return caller?.has('administrator') ? caller : undefined
  }
  // The view then remembers a failed barrier, so that only the first request waits for it.
  view.keepFresh()
  const early = isLost ? await findAdministrator() : undefined
  if (early !== undefined) return early
  try {
    await pass()
  } catch (error) {
    const late = !isLost && isError(error, 'NoMajority') ? await findAdministrator() : undefined
    if (late === undefined) throw error
    return late
  }
  return identify()
}
