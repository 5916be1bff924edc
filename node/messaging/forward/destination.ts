/** The parts from which destinations are built. A `Store` takes one batch at a time. */
import { Serial, sleep } from '../../base/async.ts'
import { limits } from '../../base/limits.ts'
import type { Clock } from '../../base/ports.ts'
import { type Expected, isExpected } from '../../base/tasks.ts'
import { type Destination, flowErrors, type Outcome } from './forwarder.ts'
import type { Parcel } from './parcel.ts'

export type Store = (parcels: readonly Parcel[]) => Promise<Outcome>

/** These errors say that a message will never be accepted. */
export const refusals: Expected = ['RecordTooLarge', 'InvalidOption', 'InvalidTopic', 'SchemaViolation']

const retryMs = 200
const reasonOf = (error: unknown) => String(Object(error).message)

/** Stores one batch after the other. It repeats the rest of a batch until the store has taken nothing for a while. */
export function inOrder(clock: Clock, store: Store): Destination {
  const turns = new Serial()
  let failure: Outcome | undefined
  const attempt = (parcels: readonly Parcel[]) =>
    store(parcels).catch((error): Outcome => {
      clock.tasks.report('store forwarded messages', error, flowErrors)
      return { count: 0, problem: reasonOf(error) }
    })
  const storeAll = async (parcels: readonly Parcel[]): Promise<Outcome> => {
    const refused: [number, string][] = []
    for (let [count, since] = [0, clock.now()]; ; await sleep(clock, retryMs)) {
      const outcome = await attempt(count === 0 ? parcels : parcels.slice(count))
      for (const [at, reason] of outcome.refused ?? []) refused.push([count + at, reason])
      count += outcome.count
      if (count === parcels.length) return { count, refused }
      if (outcome.count > 0) since = clock.now()
      if (clock.now() - since < limits.forwardPatienceMs / 2) continue
      failure = { count: 0, problem: outcome.problem }
      return { ...failure, count, refused }
    }
  }
  return (parcels) => turns.run(async () => failure ?? storeAll(parcels))
}

/**
 * Passes the parcels through `prepare`, which changes a parcel, skips it by returning undefined, or refuses it by
 * throwing one of `refusals`. If `prepare` returns no promise, `store` is called at once.
 */
export function preparing(prepare: (parcel: Parcel) => Parcel | Promise<Parcel> | undefined, store: Store): Store {
  return async (parcels) => {
    const [kept, places, refused] = [[] as Parcel[], [] as number[], [] as [number, string][]]
    for (let at = 0; at < parcels.length; at++) {
      try {
        const prepared = prepare(parcels[at] as Parcel)
        if (prepared === undefined) continue
        kept.push(prepared instanceof Promise ? await prepared : prepared)
        places.push(at)
      } catch (error) {
        if (!isExpected(error, refusals)) throw error
        refused.push([at, reasonOf(error)])
      }
    }
    const outcome: Outcome = kept.length === 0 ? { count: 0 } : await store(kept)
    const count = places[outcome.count] ?? parcels.length
    for (const [at, reason] of outcome.refused ?? []) refused.push([places[at] as number, reason])
    return { count, refused: refused.filter(([at]) => at < count), problem: outcome.problem }
  }
}

/**
 * A store without a leader, which gets each message at least once. If `mayRefuse` returns true, each message waits for
 * the previous one, so that none overtakes a message that found no room.
 */
export function sending(send: (parcel: Parcel) => Promise<unknown>, mayRefuse = (): boolean => false): Store {
  return async (parcels) => {
    const sendOne = async (parcel: Parcel) => send(parcel)
    const started = mayRefuse() ? undefined : await Promise.allSettled(parcels.map(sendOne))
    const refused: [number, string][] = []
    for (const [at, parcel] of parcels.entries()) {
      const result = started?.[at] ?? (await Promise.allSettled([sendOne(parcel)]))[0]
      if (result.status === 'fulfilled') continue
      if (!isExpected(result.reason, flowErrors)) throw result.reason
      if (!isExpected(result.reason, refusals)) return { count: at, refused, problem: reasonOf(result.reason) }
      refused.push([at, reasonOf(result.reason)])
    }
    return { count: parcels.length, refused }
  }
}
