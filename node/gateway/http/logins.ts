/** Authenticates the requests to the HTTP API: by the peer's token, a session, a password or an access token. */
import type { IncomingMessage } from 'node:http'
import { GrapevineError, isError } from '../../base/errors.ts'
import { limits } from '../../base/limits.ts'
import { TokenUser } from '../../broker/token-user.ts'
import type { Broker, Clock } from '../contract.ts'
import { isToken, Logins } from '../kit/login.ts'
import type { Provider } from '../token/provider.ts'
import { Caller } from './caller.ts'
import { basicCredentialsIn, isEqualInConstantTime, isLocal, tokenOf } from './guard.ts'
import { LoginLimit } from './login-limit.ts'
import { admitForRepair } from './repair.ts'
import { endSentences, Sessions } from './session.ts'

/** Whether the request has come to the TLS listener for other machines. */
export function isEncrypted({ socket }: IncomingMessage): boolean {
  return 'encrypted' in socket
}

export function isRemote(request: IncomingMessage): boolean {
  return isEncrypted(request) || !isLocal(request)
}

export class ApiLogins {
  readonly #token: string
  readonly #owner = new Caller()
  readonly #clock: Pick<Clock, 'now'>
  readonly #users: { broker: Broker; logins: Logins } | undefined
  readonly #limit: LoginLimit
  /** The callers that have sent an access token. */
  readonly #bearers = new WeakMap<IncomingMessage, Caller>()
  /** Each listener has its own sessions. */
  readonly #sessions: Record<'plain' | 'tls', Sessions>

  /** Without `broker`, the peer runs in another process, and users cannot log in. */
  constructor(token: string, broker: Broker | undefined, provider?: Provider) {
    this.#token = token
    this.#clock = broker?.clock ?? Date
    this.#limit = new LoginLimit(this.#clock)
    this.#sessions = { plain: new Sessions(this.#clock), tls: new Sessions(this.#clock) }
    // Unlike the protocols, the API is never open to anybody, not even on loopback.
    this.#users = broker && {
      broker,
      logins: new Logins({ protocol: 'api', isOnLoopback: false, passwords: undefined, provider, broker }),
    }
  }

  sessionsOf(request: IncomingMessage): Sessions {
    return this.#sessions[isEncrypted(request) ? 'tls' : 'plain']
  }

  /** Returns the path of a link for the holder of the token, on the listener without TLS. */
  ownerLink(worksAnywhere: boolean): string {
    return this.#sessions.plain.link(this.#owner, { isLocalOnly: !worksAnywhere })
  }

  /** Returns the path of a link for the sender of `request`. A session cannot prolong itself with a link. */
  link(request: IncomingMessage, caller: Caller): string {
    if (caller === this.#owner && !isRemote(request)) return this.ownerLink(true)
    const sessions = this.sessionsOf(request)
    const expiresAt = sessions.find(tokenOf(request.headers))?.expiresAt ?? this.#clock.now() + limits.apiSessionMs
    return sessions.link(caller, { expiresAt })
  }

  /**
   * Rejects with `ApiFailed`, with status 401 or 429. With `needsView`, a user can get `NoMajority`. With
   * `isForRepair`, an administrator cannot.
   */
  async callerOf(request: IncomingMessage, { needsView = true, isForRepair = false } = {}): Promise<Caller> {
    const view = needsView && this.#isOfUser(request) ? this.#users?.broker.view : undefined
    const identify = (): Promise<Caller> => this.#identify(request)
    if (view === undefined) return identify()
    // A peer that has just started sees no majority either, so a change waits until the barrier has failed.
    const isLost = request.method === 'GET' ? !view.hasMajority : view.isLost
    if (isForRepair) return admitForRepair(view, { identify, isLost, pass: () => view.fresh() })
    await view.fresh()
    return identify()
  }

  /** For the start of a session. Rejects like `callerOf` with `isForRepair`. */
  async logInAnew(request: IncomingMessage, credentials: { name: string; password: string }): Promise<Caller> {
    const view = this.#users?.broker.view
    const identify = (): Promise<Caller> => this.#logIn(request, credentials)
    if (view === undefined) return identify()
    return admitForRepair(view, { identify, isLost: view.isLost, pass: () => view.barrier() }).catch((error) => {
      if (!isError(error, 'NoMajority')) throw error
      const sentence = `only an administrator with the right password can sign in now: ${error.message}`
      throw new GrapevineError('NoMajority', sentence, error.data, error)
    })
  }

  /** Returns the error for a request whose token is not valid. */
  refusalOf(request: IncomingMessage): GrapevineError<'ApiFailed'> {
    const reason = this.sessionsOf(request).endOf(tokenOf(request.headers))
    if (reason !== undefined) return new GrapevineError('ApiFailed', endSentences[reason], { status: 401, reason })
    const sentence = isEncrypted(request)
      ? 'the login is missing or has expired: log in as a user of the cluster'
      : 'the token is missing or wrong: it is in the file `token` of the data directory'
    return new GrapevineError('ApiFailed', sentence, { status: 401 })
  }

  #isAccessToken(token: string): boolean {
    return this.#users?.logins.hasProvider === true && isToken(token) && !isEqualInConstantTime(token, this.#token)
  }

  #isOfUser(request: IncomingMessage): boolean {
    const token = tokenOf(request.headers)
    if (basicCredentialsIn(request.headers.authorization) !== undefined || this.#isAccessToken(token)) return true
    return this.sessionsOf(request).find(token)?.caller.account !== undefined
  }

  async #identify(request: IncomingMessage): Promise<Caller> {
    const credentials = basicCredentialsIn(request.headers.authorization)
    const token = tokenOf(request.headers)
    if (credentials !== undefined) return this.#logIn(request, credentials)
    if (this.#isAccessToken(token)) return this.#logInByToken(request, token)
    const ownerOf = async () => (isEqualInConstantTime(token, this.#token) ? this.#owner : undefined)
    const caller =
      this.sessionsOf(request).find(token)?.caller ??
      (await (isRemote(request) && token !== '' ? this.#limit.attempt(addressOf(request), '', ownerOf) : ownerOf()))
    if (caller === undefined) throw this.refusalOf(request)
    return caller
  }

  async #logIn(request: IncomingMessage, credentials: { name: string; password: string }): Promise<Caller> {
    const address = addressOf(request)
    const caller = await this.#limit.attempt(address, credentials.name, async () => {
      if (this.#users === undefined) return undefined
      const { broker, logins } = this.#users
      const { accounts } = broker.users
      if (accounts.find(credentials.name) === undefined) await accounts.ready()
      // A refusal logs the name, and `curl -u TOKEN:` sends the token as the name.
      const isSecret =
        accounts.find(credentials.name) === undefined && isEqualInConstantTime(credentials.name, this.#token)
      const user = (await logins.logIn(isSecret ? { name: '', password: '' } : credentials, address))?.user
      if (user !== undefined && !logins.mayUseApi(user, address)) return undefined
      const account = user instanceof TokenUser ? user : user && accounts.find(user.name)
      return account && new Caller({ account, broker })
    })
    if (caller !== undefined) return caller
    throw new GrapevineError('ApiFailed', 'the user name or the password is wrong', { status: 401 })
  }

  /** A signed token cannot be guessed, so it needs no limit. */
  async #logInByToken(request: IncomingMessage, token: string): Promise<Caller> {
    const address = addressOf(request)
    const account = (await this.#users?.logins.logInWithToken(token, address))?.user
    if (!(account instanceof TokenUser) || !this.#users?.logins.mayUseApi(account, address))
      throw new GrapevineError('ApiFailed', "the access token is refused: the peer's log says why", { status: 401 })
    const caller = new Caller({ account, broker: this.#users.broker })
    this.#bearers.set(request, caller)
    return caller
  }

  /** Whether the login of a request that was admitted still holds. A WebSocket ends with its session. */
  stillHolds(request: IncomingMessage): boolean {
    const token = tokenOf(request.headers)
    if (basicCredentialsIn(request.headers.authorization) !== undefined) return true
    if (this.#bearers.get(request)?.has('login')) return true
    return isEqualInConstantTime(token, this.#token) || this.sessionsOf(request).find(token) !== undefined
  }

  close(): void {
    this.#users?.logins.close()
  }
}

function addressOf({ socket }: IncomingMessage): string {
  return socket.remoteAddress ?? ''
}
