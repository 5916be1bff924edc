/**
 * The sessions of browsers. A browser gets a session's token for a password, or for the one-time code of a sign-in
 * link. The code is in the link's fragment, so it appears in no request URL. The token is no cookie, so a browser never
 * adds it to a request that another site has caused.
 */
import { createHash, randomBytes } from 'node:crypto'
import { limits } from '../../base/limits.ts'
import type { Account } from '../../broker/accounts.ts'
import type { Clock } from '../contract.ts'
import type { Caller } from './caller.ts'

export interface Session {
  readonly caller: Caller
  readonly expiresAt: number
  /** The user's password at the login. A new password ends the session. */
  readonly password: Account['password']
  /** Set for a link that a log may hold. */
  readonly isLocalOnly: boolean
}

export class Sessions {
  readonly #clock: Pick<Clock, 'now'>
  /** The keys are hashes, so that the timing of a lookup reveals nothing about a secret. Oldest first. */
  readonly #codes = new Map<string, Session>()
  readonly #tokens = new Map<string, Session>()

  constructor(clock: Pick<Clock, 'now'>) {
    this.#clock = clock
  }

  /** Returns the path of a sign-in link. */
  link(caller: Caller, { expiresAt = Number.POSITIVE_INFINITY, isLocalOnly = false } = {}): string {
    return `/#${this.#add(this.#codes, caller, expiresAt, isLocalOnly)}`
  }

  /** Returns the token of a new session. */
  begin(caller: Caller, latest = Number.POSITIVE_INFINITY): string {
    return this.#add(this.#tokens, caller, Math.min(latest, this.#clock.now() + limits.apiSessionMs))
  }

  redeem(code: string, isRemote: boolean): string | undefined {
    const link = this.#codes.get(hashOf(code))
    if (link?.isLocalOnly && isRemote) return undefined
    this.#codes.delete(hashOf(code))
    return link && this.#isValid(link) ? this.begin(link.caller, link.expiresAt) : undefined
  }

  find(token: string): Session | undefined {
    const session = this.#tokens.get(hashOf(token))
    return session && this.#isValid(session) ? session : undefined
  }

  end(token: string): void {
    this.#tokens.delete(hashOf(token))
  }

  #isValid({ caller, expiresAt, password }: Session): boolean {
    return this.#clock.now() < expiresAt && caller.has('login') && caller.account?.password === password
  }

  /** The limit applies to each user, so that one user cannot push out the sessions of another. */
  #add(all: Map<string, Session>, caller: Caller, expiresAt: number, isLocalOnly = false): string {
    const own: string[] = []
    for (const [hash, session] of all)
      if (!this.#isValid(session)) all.delete(hash)
      else if (session.caller.account?.name === caller.account?.name) own.push(hash)
    if (own.length >= limits.apiSessionsMax) all.delete(own[0] as string)
    const secret = randomBytes(24).toString('base64url')
    all.set(hashOf(secret), { caller, expiresAt, isLocalOnly, password: caller.account?.password })
    return secret
  }
}

function hashOf(secret: string): string {
  return createHash('sha256').update(secret).digest('base64')
}
