/** Decides when a connection gets its session: immediately, by its client certificate, or after a SASL login. */

import { defaultNamespace } from '../../base/wire/namespace.ts'
import { BrokerError } from '../../broker/errors.ts'
import { Turns } from '../../broker/logs.ts'
import type { Login, Logins } from '../kit/login.ts'
import type { Request, Response } from './codec.ts'
import { codes } from './errors.ts'
import { type Mechanism, mechanismNames, mechanismOf } from './sasl.ts'
import type { Session } from './session.ts'

export interface GateParts extends Pick<Session, 'broker' | 'cluster' | 'client' | 'closed'> {
  readonly logins: Logins
}

export class Gate {
  readonly #parts: GateParts
  #mechanism: Mechanism | undefined
  /** The login, without the ACLs. */
  #proven: Login | undefined
  session: Session | undefined
  /** The namespace that the client uses, or will use once it is admitted. */
  namespace = defaultNamespace
  /** After version 0 of the handshake, the client sends its SASL messages as plain frames, without a request header. */
  expectsRawSasl = false
  /** If true, the connection must close after the response that it is about to send. */
  hasRefused = false

  constructor(parts: GateParts) {
    this.#parts = parts
  }

  get admitsWithoutSasl(): boolean {
    return this.#parts.logins.isOpen || this.#parts.client.ends.certifiedName !== undefined
  }

  /** Returns the session. A client that has not used SASL gets one if it has a certificate, or if the port is open. */
  async admit(): Promise<Session | undefined> {
    const { logins, client, broker } = this.#parts
    if (this.session !== undefined || this.#mechanism !== undefined) return this.session
    // A peer that has just started must first learn whether the cluster has users, and which topics exist.
    await broker.users.accounts.ready()
    const { certifiedName: name, remoteHost } = client.ends
    if (this.admitsWithoutSasl)
      await this.#enter(await logins.logIn({ name: name ?? '', password: undefined }, remoteHost))
    else logins.reportRefusal('', remoteHost, 'the client did not log in with SASL')
    return this.session
  }

  async handshake({ mechanism }: Request<'saslHandshake'>, version: number): Promise<Response<'saslHandshake'>> {
    const { logins, client, broker } = this.#parts
    await broker.users.accounts.ready()
    const mechanisms = mechanismNames(logins)
    // A client with a token logs in again before the token expires (KIP-368).
    const mayRenew = version > 0 && this.#proven?.token !== undefined
    const isLate = (this.session !== undefined && !mayRenew) || this.#mechanism !== undefined
    this.#mechanism = isLate
      ? undefined
      : mechanismOf(mechanism, { logins, address: client.ends.remoteHost, nonce: () => broker.randomId() })
    this.hasRefused = this.#mechanism === undefined
    if (this.hasRefused)
      return { errorCode: isLate ? codes.ILLEGAL_SASL_STATE : codes.UNSUPPORTED_SASL_MECHANISM, mechanisms }
    this.expectsRawSasl = version === 0
    return { mechanisms }
  }

  async authenticate(message: Buffer): Promise<Response<'saslAuthenticate'> & { authBytes?: Buffer }> {
    const refuse = (errorCode: number, errorMessage: string) => {
      this.hasRefused = true
      return { errorCode, errorMessage }
    }
    if (this.#mechanism === undefined) return refuse(codes.ILLEGAL_SASL_STATE, 'Send SaslHandshake first.')
    const step = await this.#mechanism(message)
    if (step === undefined)
      return refuse(codes.SASL_AUTHENTICATION_FAILED, 'Authentication failed: Invalid username or password')
    if (step.login !== undefined) {
      this.#mechanism = undefined
      this.expectsRawSasl = false
      const { logins, client } = this.#parts
      if (this.#proven === undefined) await this.#enter(step.login)
      else if (!logins.renew(this.#proven, step.login, client.ends.remoteHost))
        return refuse(codes.SASL_AUTHENTICATION_FAILED, 'Cannot change principals during re-authentication')
      if (this.session === undefined)
        return refuse(
          codes.SASL_AUTHENTICATION_FAILED,
          'The user has no permissions, or its namespace has too many connections.',
        )
    }
    const leftMs =
      step.login?.token && Math.max(1, Math.floor(step.login.token.expiresAt - this.#parts.client.clock.now()))
    return { errorMessage: null, authBytes: step.reply, sessionLifetimeMs: leftMs ?? 0 }
  }

  async #enter(proven: Login | undefined): Promise<void> {
    if (proven === undefined) return
    this.#proven = proven
    const { broker, client, logins } = this.#parts
    const user = broker.users.accounts.withAcls(proven.user, client.ends.remoteHost)
    const login = { ...proven, user }
    try {
      this.namespace = broker.namespaceFor(user)
      if (!logins.mayEnter(user, this.namespace, client.ends.remoteHost)) return
      const scope = broker.enter(user, this.namespace)
      client.open(login)
      await broker.checkConnectionQuota(this.namespace)
      const turns = new Turns({
        isGone: () => client.isEnding,
        heard: () => client.heard,
      })
      this.session = {
        ...this.#parts,
        login,
        scope,
        turns,
        coordinator: scope.coordinator.inOrder(turns),
        ends: new Map(),
      }
    } catch (error) {
      if (!(error instanceof BrokerError)) throw error
      logins.reportRefusal(user.name, client.ends.remoteHost, error.message)
    }
  }
}
