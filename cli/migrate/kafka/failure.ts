/** Tells the failures that a retry can mend from those that end a migration. */
import { setTimeout as sleep } from 'node:timers/promises'
import { protocolErrors, protocolErrorsCodesById } from '@platformatic/kafka'

/** A retry may succeed, as after an outage or a change of leader. */
export class Setback extends Error {}

export interface Answer {
  readonly errorCode: number
  readonly errorMessage?: string | null
}

/** The copy finds its place again after the first two. The others refuse offsets while a group has members. */
const alsoRetried = [
  'OUT_OF_ORDER_SEQUENCE_NUMBER',
  'DUPLICATE_SEQUENCE_NUMBER',
  'UNKNOWN_MEMBER_ID',
  'ILLEGAL_GENERATION',
  'REBALANCE_IN_PROGRESS',
]
/** Longer than the election of a leader or the loading of a coordinator. */
const patienceMs = 30_000
const retryMs = 250

export function codeOf({ errorCode }: Answer): string {
  return protocolErrorsCodesById[errorCode] ?? `error ${errorCode}`
}

/** Returns an answer that has no error, and throws otherwise. `failed` begins the message. */
export function accepted<A extends Answer>(answer: A | undefined, failed: string): A {
  if (answer === undefined) throw new Setback(`${failed}: the response lacks it`)
  if (answer.errorCode === 0) return answer
  const code = codeOf(answer)
  const known = protocolErrors[code]
  const message = `${failed}: ${answer.errorMessage || known?.message} (${code})`
  throw known?.canRetry || alsoRetried.includes(code) ? new Setback(message) : new Error(message)
}

/** Repeats `act` after each setback, for a limited time. */
export async function patiently<T>(act: () => Promise<T>): Promise<T> {
  for (const endsAt = Date.now() + patienceMs; ; await sleep(retryMs)) {
    try {
      return await act()
    } catch (error) {
      if (!(error instanceof Setback) || Date.now() > endsAt) throw error
    }
  }
}
