/**
 * The options that control reconnecting. They are separate from `link.ts`, so that the package's type declarations do
 * not depend on the types of the `ws` package.
 */
import type { GrapevineError } from '../base/errors.ts'
import { checkFunction, invalidArgument } from '../base/validate.ts'

/** `waiting` means that the peer is unreachable and streams are waiting for it. `connected` means that they resumed. */
export type ConnectionState = 'waiting' | 'connected'

export interface LinkOptions {
  /**
   * How long subscriptions, consumers, responders and event streams wait for an unreachable peer before they fail with
   * `ApiFailed`, in ms. With 0, they fail immediately. By default, they wait indefinitely.
   */
  patienceMs?: number | undefined
  /** Called with `waiting` and the reason when the connection is lost, and with `connected` when all streams resume. */
  onConnection?: ((state: ConnectionState, reason?: GrapevineError) => void) | undefined
  /**
   * Looks up the peer's current address and token, in case they changed in a restart. Return undefined while the peer
   * is not running. By default, the client keeps trying the old address.
   */
  find?: (() => Promise<{ api: string; token: string } | undefined>) | undefined
}

export function checkLinkOptions({ patienceMs, onConnection, find }: LinkOptions): void {
  if (patienceMs !== undefined && !(typeof patienceMs === 'number' && patienceMs >= 0))
    throw invalidArgument('patienceMs', patienceMs, 'a time in ms from 0')
  for (const [option, given] of Object.entries({ onConnection, find }))
    if (given !== undefined) checkFunction(option, given)
}
