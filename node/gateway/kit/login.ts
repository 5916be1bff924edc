/**
 * Authenticates clients by name and password, by a token, or by the name in a client certificate. Users from `--users`
 * take precedence over the users that are stored in the cluster. If there are no users at all, a gateway that listens
 * on loopback accepts any client.
 */
import { limits } from '../../base/limits.ts'
import { getOrAdd } from '../../base/wire/maps.ts'
import type { Account, Accounts } from '../../broker/accounts.ts'
import type { ScramHash, ScramKeys } from '../../broker/passwords.ts'
import { anybody, type User } from '../../broker/permissions.ts'
import { TokenUser } from '../../broker/token-user.ts'
import type { Broker } from '../contract.ts'
import { isEqualInConstantTime, isLoopbackClient } from '../http/guard.ts'
import type { Verifiers } from '../token/verifiers.ts'
import type { Passwords } from '../users.ts'

const reasonCharsMax = 500

export interface Login {
  readonly user: User
  /** Whether the user may manage the whole cluster. */
  readonly isAdministrator: boolean
  /** Returns false once the user has been deleted. */
  isValid(): boolean
  /** When the token of the login expires, in ms since the epoch. `Logins.renew` changes the time. */
  readonly token?: { expiresAt: number }
}

export interface Credentials {
  readonly name: string
  /** Undefined if the client has proved its name by other means, such as a certificate. */
  readonly password: string | undefined
}

/** Parses a SASL PLAIN response. */
export function plainCredentialsIn(response: Uint8Array): Credentials {
  const [, name = '', password = ''] = Buffer.from(response).toString().split('\0')
  return { name, password }
}

/** Whether the text has the form of a JSON Web Token. */
export function isToken(text: string): boolean {
  return /^e[wy][\w-]+\.[\w-]+\.[\w-]*$/.test(text)
}

export interface LoginsParts extends Verifiers {
  /** The name of the protocol, for events. */
  protocol: string
  isOnLoopback: boolean
  anonymous?: boolean | undefined
  /** The users from `--users`, who have all permissions. */
  passwords: { readonly value: Passwords } | undefined
  noAdmin?: boolean | undefined
  broker: Pick<Broker, 'users' | 'clock' | 'report' | 'tenancy'>
}

export class Logins {
  readonly #parts: LoginsParts
  readonly #accounts: Accounts
  readonly #listeners = new Set<() => void>()
  readonly #unwatch: () => void
  /** The SCRAM keys of the users from `--users`, which are expensive to derive. */
  readonly #scramKeys = new Map<string, ScramKeys>()
  #reported = { second: 0, count: 0 }
  #usersFetched: Promise<void> | undefined

  constructor(parts: LoginsParts) {
    this.#parts = parts
    this.#accounts = parts.broker.users.accounts
    this.#unwatch = this.#accounts.watch(() => this.announceChange())
  }

  /** Whether anybody may log in, as far as this peer knows now. Use `admitsAnybody` to admit a client. */
  get isOpen(): boolean {
    const { anonymous, isOnLoopback, passwords, provider, verifyByKey } = this.#parts
    if (anonymous) return true
    return isOnLoopback && (passwords ?? provider ?? verifyByKey) === undefined && !this.#accounts.areUsed
  }

  /** Whether the access tokens of an identity provider count as passwords. */
  get hasProvider(): boolean {
    return this.#parts.provider !== undefined
  }

  /** Like `isOpen`, but a peer that has just started first learns whether its cluster has users. */
  async admitsAnybody(): Promise<boolean> {
    if (!this.isOpen || this.#parts.anonymous) return this.isOpen
    this.#usersFetched ??= this.#accounts.ready()
    await this.#usersFetched
    return this.isOpen
  }

  /** Authenticates the client at `address`. If the login fails, reports the failure and resolves with undefined. */
  async logIn(credentials: Credentials, address: string): Promise<Login | undefined> {
    const { name, password = '' } = credentials
    if (await this.admitsAnybody()) return { user: { ...anybody, name }, isAdministrator: true, isValid: () => true }
    const byToken = this.hasProvider && isToken(password) ? await this.#checkToken(password) : undefined
    // A user's password can look like a token.
    const outcome = typeof byToken === 'object' ? byToken : await this.#check(credentials, address)
    if (typeof outcome !== 'string') return outcome
    this.reportRefusal(name, address, typeof byToken === 'string' ? byToken : outcome)
    return undefined
  }

  /** Like `logIn`, for a JSON Web Token, or for `NAME:PASSWORD`. */
  async logInWithToken(token: string, address: string): Promise<Login | undefined> {
    const refuse = (reason: string) => void this.reportRefusal('', address, reason)
    const { provider, verifyByKey } = this.#parts
    // A peer that has just started must first learn whether the cluster has users.
    await this.#accounts.ready()
    if (token.length > limits.tokenCharsMax) return refuse('the token is too long')
    const [, name = '', password] = /^([^:]*):(.*)$/s.exec(token) ?? []
    if (this.isOpen || password !== undefined) return this.logIn({ name, password }, address)
    if (token === '') return refuse('the client sent no credentials')
    if (provider !== undefined && (verifyByKey === undefined || provider.isNamedIn(token))) {
      const outcome = await this.#checkToken(token)
      return typeof outcome === 'string' ? refuse(outcome) : outcome
    }
    if (verifyByKey === undefined) return refuse('the token is not NAME:PASSWORD, and the peer has no --token-key')
    const verified = await verifyByKey(token)
    if (typeof verified === 'string') return refuse(verified)
    const login = await this.logIn({ name: verified.subject, password: undefined }, address)
    return login && { ...login, token: { expiresAt: verified.expiresAt } }
  }

  /**
   * Gives a login the lifetime and the permissions of a later login on the same connection. Returns false unless both
   * have a token of the same user.
   */
  renew(login: Login, later: Login | undefined, address: string): boolean {
    if (later === undefined) return false
    const [{ user, token }, isProvided] = [login, (each: Login) => each.user instanceof TokenUser]
    if (!token || !later.token || later.user.name !== user.name || isProvided(later) !== isProvided(login)) {
      this.reportRefusal(user.name, address, 'the new token is not one of the same user')
      return false
    }
    token.expiresAt = later.token.expiresAt
    if (user instanceof TokenUser && user.adopt(later.user as TokenUser)) this.#accounts.announce()
    return true
  }

  async renewWithToken(login: Login, token: string, address: string): Promise<boolean> {
    return this.renew(login, await this.logInWithToken(token, address), address)
  }

  /** Like `logIn`, for the `Authorization` header of an HTTP request, with the scheme `Basic` or `Bearer`. */
  async logInWithHeader(authorization: string | undefined, address: string): Promise<Login | undefined> {
    const [, scheme = '', value = ''] = /^(Basic|Bearer) +(.*)$/i.exec(authorization ?? '') ?? []
    const isBasic = scheme.toLowerCase() === 'basic'
    const login = await this.logInWithToken(isBasic ? Buffer.from(value, 'base64').toString() : value, address)
    return login && this.mayUseApi(login.user, address) ? login : undefined
  }

  /** Whether a user who has logged in may enter the namespace. If not, reports a failed login. */
  mayEnter(user: User, namespace: string, address: string): boolean {
    if (user.mayEnter(namespace)) return true
    this.#reportUnpermitted(user, `in the namespace ${namespace.slice(0, limits.servedNameCharsMax)}`, address)
    return false
  }

  /** An HTTP login names no namespace, so only a token that permits nothing fails, and is reported. */
  mayUseApi(user: User, address: string): boolean {
    if (!(user instanceof TokenUser) || user.hasScopes) return true
    if (this.#parts.broker.tenancy.administeredBy(user.name).length > 0) return true
    this.#reportUnpermitted(user, 'at all', address)
    return false
  }

  /**
   * Returns a user's password in plain text, for protocols such as SQS that sign requests with it. For a user of the
   * cluster, the plain password is stored only if the user was created or updated with the `sqs` option.
   */
  secretOf(name: string): string | undefined {
    return this.#parts.passwords?.value.get(name) ?? this.#accounts.find(name)?.password?.secret
  }

  /** Returns the keys for a SCRAM login. If the user has none, reports a failed login and returns undefined. */
  scramKeysOf(name: string, hash: ScramHash, address: string): ScramKeys | undefined {
    const { passwords, broker } = this.#parts
    const password = passwords?.value.get(name)
    if (password !== undefined) {
      const key = `${hash} ${name} ${password}`
      return getOrAdd(this.#scramKeys, key, () => broker.users.scramKeysOf(password, hash))
    }
    const account = this.#accounts.find(name)
    const keys = account?.scramKeys(hash)
    const reason =
      account === undefined ? 'there is no such user' : 'the user has no SCRAM keys: set the password again'
    if (keys === undefined) this.reportRefusal(name, address, reason)
    return keys
  }

  /** Returns the login of a user that the caller has already authenticated, or undefined for an unknown name. */
  loginOf(name: string): Login | undefined {
    const { passwords, noAdmin } = this.#parts
    const isValid = () => passwords?.value.has(name) === true
    // A request that waits must notice that its user has been removed from the file.
    if (isValid()) return { user: { ...anybody, name, may: isValid }, isAdministrator: !noAdmin, isValid }
    const account = this.#accounts.find(name)
    return account && loginOf(account)
  }

  /** Emits a `login-refused` event, which the peer also logs. The number of these events per second is limited. */
  reportRefusal(name: string, address: string, reason: string): void {
    const { broker, protocol } = this.#parts
    const time = broker.clock.now()
    const second = Math.floor(time / 1_000)
    if (second !== this.#reported.second) this.#reported = { second, count: 0 }
    if (++this.#reported.count > limits.refusedLoginsPerSecondMax) return
    // The name is untrusted, the reason may quote the client, and both will be printed on terminals.
    const printable = (text: string, max: number) => text.slice(0, max).replace(/\p{C}/gu, '?')
    const user = printable(name, limits.userNameCharsMax)
    broker.report({ type: 'login-refused', protocol, user, address, reason: printable(reason, reasonCharsMax), time })
  }

  /** Calls `listener` when users or their permissions have changed. */
  onChange(listener: () => void): void {
    this.#listeners.add(listener)
  }

  announceChange(): void {
    this.#scramKeys.clear()
    for (const listener of this.#listeners) listener()
  }

  close(): void {
    this.#unwatch()
  }

  #reportUnpermitted({ name, tags }: User, where: string, address: string): void {
    // Only a token's user has tags.
    const advice = tags && this.#parts.provider?.scopes.advice
    const reason = advice
      ? `the token's scopes give no permission ${where}. ${advice}`
      : `the user has no permission ${where}. Give one with \`grapevine user set-permissions\``
    this.reportRefusal(name, address, reason)
  }

  async #checkToken(token: string): Promise<Login | string> {
    if (token.length > limits.tokenCharsMax) return 'the token is too long'
    // The stored keys and the ACLs are in the registry.
    await this.#accounts.ready()
    const user = (await this.#parts.provider?.userOf(token)) ?? 'the peer has no --oidc-issuer'
    if (typeof user === 'string') return user
    const isValid = () => this.#accounts.find(user.name) === undefined
    if (!isValid()) return `the cluster has a user with the name ${user.name}`
    return { user, isAdministrator: user.isAdministrator, isValid, token: user }
  }

  /** Resolves with the login, or with a string that says why the login failed. */
  async #check({ name, password }: Credentials, address: string): Promise<Login | string> {
    const wrong = 'the password is wrong'
    const expected = this.#parts.passwords?.value.get(name)
    if (expected !== undefined)
      return isEqualInConstantTime(password ?? expected, expected) ? (this.loginOf(name) as Login) : wrong
    const account = this.#accounts.find(name)
    if (account === undefined) return 'there is no such user'
    if (isRemoteGuest(account, address)) return 'guest may only connect from loopback'
    return password === undefined || (await this.#accounts.hasPassword(account, password)) ? loginOf(account) : wrong
  }
}

function loginOf(account: Account): Login {
  return { user: account, isAdministrator: account.isAdministrator, isValid: () => !account.isRemoved }
}

/** Definitions that are imported from RabbitMQ often include the user `guest`, whose password is well known. */
export function isRemoteGuest({ name, isUnrestricted }: User, address: string): boolean {
  return name === 'guest' && !isUnrestricted && !isLoopbackClient(address)
}
