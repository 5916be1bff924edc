/** The retention that this peer states on its presence card, so that other peers know how long it keeps records. */
import type { StateDb } from '../../base/ports.ts'
import { diskErrors, expecting } from '../../base/tasks.ts'
import { jsonOf } from '../../base/wire/json.ts'
import type { Card } from './card.ts'

type Rule = Pick<Card, 'maxAgeMs' | 'maxBytes' | 'relaxedAt'>

export interface AdvertisedRetention {
  rule: Rule
  since: number
}

const stateKey = 'retention'

export interface AdvertiseOptions {
  state: StateDb
  role: Card['role']
  memoryBytes?: number
  now: number
}

/**
 * Persists the time at which retention was last relaxed. Records that an earlier, stricter run removed do not come
 * back, so the peer may lack older records.
 */
export async function advertiseRetention(
  { maxAgeMs, maxBytes }: { maxAgeMs?: number; maxBytes?: number },
  { state, role, memoryBytes = Number.POSITIVE_INFINITY, now }: AdvertiseOptions,
): Promise<AdvertisedRetention> {
  // The memory is rounded down to a power of two, because machines of the same size report slightly different values.
  const most = Math.min(maxBytes ?? Number.POSITIVE_INFINITY, 2 ** Math.floor(Math.log2(memoryBytes)))
  const rule: Rule = {
    ...(maxAgeMs !== undefined && { maxAgeMs: Math.ceil(maxAgeMs) }),
    ...(most !== Number.POSITIVE_INFINITY && { maxBytes: most }),
  }
  const before = jsonOf<AdvertisedRetention>(await state.get(stateKey))
  const relaxedAt =
    before !== undefined && isLaxer(rule, before.rule) ? completeSince(before.rule, now) : before?.rule.relaxedAt
  const advertised = {
    rule: { ...rule, ...(relaxedAt !== undefined && { relaxedAt }) },
    // An earlier run may have had a clock that was ahead.
    since: Math.min(now, relaxedAt ?? before?.since ?? now),
  }
  // A guest stores nothing, because a command that briefly uses the data directory removes no records.
  if (role === 'peer')
    await state.put(stateKey, Buffer.from(JSON.stringify(advertised))).catch(expecting(...diskErrors))
  return advertised
}

/** Returns the time since which neither this retention rule nor an earlier rule has removed any record. */
function completeSince({ maxAgeMs = 0, maxBytes, relaxedAt = 0 }: Rule, now: number): number {
  // An earlier run may have had a clock that was ahead.
  return Math.min(now, Math.max(0, relaxedAt, now - (maxBytes === undefined ? maxAgeMs : 0)))
}

function isLaxer(rule: Rule, than: Rule): boolean {
  const is = (name: 'maxAgeMs' | 'maxBytes') =>
    (rule[name] ?? Number.POSITIVE_INFINITY) > (than[name] ?? Number.POSITIVE_INFINITY)
  return is('maxAgeMs') || is('maxBytes')
}
