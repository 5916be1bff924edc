/**
 * Limits the failed logins on one HTTP port. Failures count against the client's address, never against a user alone,
 * so that a stranger cannot lock a user out.
 */
import { GrapevineError } from '../../base/errors.ts'
import { limits } from '../../base/limits.ts'
import { setRecent } from '../../base/wire/maps.ts'
import type { Clock } from '../contract.ts'

export class LoginLimit {
  readonly #clock: Pick<Clock, 'now'>
  /** The failures of each address, and of each name at an address, oldest period first. */
  readonly #failures = new Map<string, { count: number; until: number }>()

  constructor(clock: Pick<Clock, 'now'>) {
    this.#clock = clock
  }

  /** Runs `logIn`, which resolves with undefined for a failure. Rejects with `ApiFailed` and status 429 at a limit. */
  async attempt<L>(address: string, name: string, logIn: () => Promise<L | undefined>): Promise<L | undefined> {
    const counters = [
      [address, limits.loginFailuresPerAddressMax],
      [`${address} ${name.slice(0, limits.userNameCharsMax)}`, limits.loginFailuresMax],
    ] as const
    this.#requireRoom(counters)
    const login = await logIn()
    // Check again, or a client could try many passwords at once.
    this.#requireRoom(counters)
    if (login === undefined) for (const [key] of counters) this.#count(key)
    return login
  }

  #requireRoom(counters: readonly (readonly [key: string, max: number])[]): void {
    for (const [key, max] of counters) {
      const { count = 0, until = 0 } = this.#failures.get(key) ?? {}
      const seconds = Math.ceil((until - this.#clock.now()) / 1_000)
      if (count >= max && seconds > 0)
        throw new GrapevineError('ApiFailed', `too many logins have failed: try again in ${seconds} s`, { status: 429 })
    }
  }

  #count(key: string): void {
    const now = this.#clock.now()
    const known = this.#failures.get(key)
    if (known !== undefined && known.until > now) {
      known.count++
      return
    }
    setRecent(this.#failures, key, { count: 1, until: now + limits.loginFailuresMs }, limits.loginCountersMax)
  }
}
