/**
 * The sessions of browsers. A browser gets a session's token for a password, or for the one-time code of a sign-in
 * link. The code is in the link's fragment, so it appears in no request URL. The token is no cookie, so a browser never
 * adds it to a request that another site has caused.
 */
import { createHash, randomBytes } from 'node:crypto'
import type { ErrorData } from '../../base/errors.ts'
import { limits } from '../../base/limits.ts'
import { setBounded } from '../../base/wire/maps.ts'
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

type SessionEnd = NonNullable<ErrorData['ApiFailed']['reason']>

export const endSentences: Record<SessionEnd, string> = {
  expired: 'the session has expired: sign in again',
  'password-changed': "the session has ended, because the user's password was changed: sign in with the new password",
  'signed-out': 'the session has ended, because its user has signed out: sign in again',
  'user-deleted': 'the session has ended, because its user was deleted: sign in as another user',
  unknown: 'this peer does not know the session, as happens after a restart: sign in again',
}

/** Tells the token of a forgotten session from a wrong token of the peer. */
const tokenPrefix = 'session-'

export class Sessions {
  readonly #clock: Pick<Clock, 'now'>
  /** The keys are hashes, so that the timing of a lookup reveals nothing about a secret. Oldest first. */
  readonly #codes = new Map<string, Session>()
  readonly #tokens = new Map<string, Session>()
  readonly #ends = new Map<string, SessionEnd>()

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
    this.#remove(this.#tokens, hashOf(token), 'signed-out')
  }

  /** Returns why a token is refused. Undefined if it is valid, or does not have the form of a session's token. */
  endOf(token: string): SessionEnd | undefined {
    if (!token.startsWith(tokenPrefix)) return undefined
    const session = this.#tokens.get(hashOf(token))
    return session === undefined ? (this.#ends.get(hashOf(token)) ?? 'unknown') : this.#endOf(session)
  }

  #endOf({ caller: { account }, expiresAt, password }: Session): SessionEnd | undefined {
    if (this.#clock.now() >= expiresAt) return 'expired'
    // The user of an access token ends when that token expires.
    if (account?.isRemoved) return 'tags' in account ? 'expired' : 'user-deleted'
    return account?.password === password ? undefined : 'password-changed'
  }

  #isValid(session: Session): boolean {
    return this.#endOf(session) === undefined
  }

  /** The limit applies to each user, so that one user cannot push out the sessions of another. */
  #add(all: Map<string, Session>, caller: Caller, expiresAt: number, isLocalOnly = false): string {
    const own: string[] = []
    for (const [hash, session] of all) {
      const end = this.#endOf(session)
      if (end !== undefined) this.#remove(all, hash, end)
      else if (session.caller.account?.name === caller.account?.name) own.push(hash)
    }
    if (own.length >= limits.apiSessionsMax) this.#remove(all, own[0] as string, 'expired')
    const secret = (all === this.#tokens ? tokenPrefix : '') + randomBytes(24).toString('base64url')
    all.set(hashOf(secret), { caller, expiresAt, isLocalOnly, password: caller.account?.password })
    return secret
  }

  #remove(all: Map<string, Session>, hash: string, end: SessionEnd): void {
    const wasThere = all.delete(hash)
    if (wasThere && all === this.#tokens) setBounded(this.#ends, hash, end, limits.apiEndedSessionsMax)
  }
}

function hashOf(secret: string): string {
  return createHash('sha256').update(secret).digest('base64')
}
