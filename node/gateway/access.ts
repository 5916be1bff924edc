/**
 * The access rules that all protocol servers share: who may connect, which address the server listens on, and which
 * certificate it presents. On a loopback address, anybody may connect unless users are configured. On any other
 * address, every client must log in as a user, unless the listener is explicitly `anonymous`.
 */

import { X509Certificate } from 'node:crypto'
import type { AddressInfo, Server } from 'node:net'
import { createSecureContext, type Server as SecureServer } from 'node:tls'
import { GrapevineError, optionError } from '../base/errors.ts'
import type { User } from '../broker/permissions.ts'
import type { Broker } from './contract.ts'
import {
  basicCredentialsIn,
  hostRefusalOf,
  isLoopback,
  type ListenAddress,
  parseHostPort,
  type Refusal,
  type RequestHeaders,
  refusalOf,
} from './http/guard.ts'
import { LoginLimit } from './http/login-limit.ts'
import { isRemoteGuest, type Login, Logins } from './kit/login.ts'
import type { TokenOptions } from './token/options.ts'
import { type Verifiers, verifiersOf } from './token/verifiers.ts'
import { passwordsOf, type Users } from './users.ts'
import { WatchedFiles } from './watched-files.ts'

/** The paths of the PEM files for TLS: the certificate with its chain, and its private key. */
export interface TlsFiles {
  cert: string
  key: string
  /**
   * The certificate authority that signs client certificates. An AMQP client with a certificate from this authority
   * needs no password.
   */
  ca?: string | undefined
}

/** The contents of the files that `TlsFiles` names. */
type Certificate = Readonly<TlsFiles>

export interface AccessOptions extends TokenOptions {
  /** The address to listen on, as `HOST:PORT`. */
  listen: string
  /** Tells a protocol's listeners apart. A client learns only the listeners with the same name on the other peers. */
  name?: string | undefined
  /** For Kafka, Pulsar and HTTP: the address at which clients reach this listener, as `HOST:PORT` or `HOST`. */
  advertise?: string | undefined
  /** If true, any client may connect with any login and has all permissions, also beyond loopback. */
  anonymous?: boolean | undefined
  /** If true, the listener needs no certificate beyond loopback. */
  plain?: boolean | undefined
  /** Further users: an object that maps names to passwords, or the path of a file with `NAME:PASSWORD` lines. */
  users?: Users | undefined
  /** If true, `users` keep all permissions, but are no administrators. */
  noAdmin?: boolean | undefined
  tls?: TlsFiles | undefined
}

interface Parts extends Verifiers, Pick<AccessOptions, 'name' | 'advertise' | 'anonymous' | 'noAdmin'> {
  protocol: string
  where: ListenAddress
  passwords: Awaited<ReturnType<typeof passwordsOf>> | undefined
  certificate: WatchedFiles<Certificate> | undefined
  broker: Broker
}

export class Access {
  readonly #parts: Parts
  readonly logins: Logins
  /** For logins over HTTP, where a client can try a password with every request. */
  readonly loginLimit: LoginLimit

  private constructor(parts: Parts) {
    this.#parts = parts
    this.logins = new Logins({ ...parts, isOnLoopback: isLoopback(parts.where.host) })
    this.loginLimit = new LoginLimit(parts.broker.clock)
  }

  readonly #expiries = () => expiriesOf(this.certificate)

  /**
   * Loads the users and the certificate. `protocol` is the protocol's name for error messages. Throws `InvalidOption`
   * if an option or a file is invalid.
   */
  static async open(protocol: string, options: AccessOptions, broker: Broker): Promise<Access> {
    const { listen, name, advertise, anonymous, users, tls, oidc } = options
    const where = parseHostPort(listen, 'listen')
    checkListener(options)
    if (!anonymous && (users ?? oidc) === undefined && !isLoopback(where.host) && !(await hasUsers(broker))) {
      const sentence = `${protocol} cannot listen on ${listen} without users, because anybody on the network could use it: add users (--users FILE, or \`grapevine user create\`), listen on 127.0.0.1, or add \`?anonymous\` to the address in --serve`
      throw optionError('users', sentence)
    }
    return new Access({
      protocol,
      where,
      name,
      advertise,
      anonymous,
      noAdmin: options.noAdmin,
      ...(await verifiersOf(options, broker)),
      passwords: users === undefined ? undefined : await passwordsOf(users),
      certificate: tls && (await certificateOf(tls)),
      broker,
    })
  }

  /** Like `open`, for a protocol whose clients send their secrets unencrypted unless they use TLS. */
  static async openWithTls(protocol: string, options: AccessOptions, broker: Broker): Promise<Access> {
    const access = await Access.open(protocol, options, broker)
    if (options.plain || access.certificate !== undefined || isLoopback(access.where.host)) return access
    access.close()
    const sentence = `${protocol} cannot listen on ${options.listen} without a certificate, because clients would send their passwords unencrypted: set --tls-cert and --tls-key, or add \`?plain\` to the address in --serve`
    throw optionError('tls', sentence)
  }

  get where(): ListenAddress {
    return this.#parts.where
  }

  get name(): string | undefined {
    return this.#parts.name
  }

  /** Returns the advertised `HOST:PORT`, if there is one. `address` is the address that the listener is bound to. */
  advertisedFor(address: string): string | undefined {
    return advertisedOf(this.#parts.advertise, parseHostPort(address, 'listen').port)
  }

  /** Without a login, only the headers keep web pages out. With TLS, the browser itself checks the host. */
  refusalOf(headers: RequestHeaders): Refusal | undefined {
    const { where, advertise, certificate } = this.#parts
    const refusal = refusalOf(headers, isLoopback(where.host))
    return refusal ?? (certificate === undefined ? hostRefusalOf(headers, [where.host, advertise]) : undefined)
  }

  /** Like `Logins.logInWithHeader`, within `loginLimit`. A signed token cannot be guessed, so it needs no limit. */
  logInWithHeader(authorization: string | undefined, address: string): Promise<Login | undefined> {
    const logIn = () => this.logins.logInWithHeader(authorization, address)
    const name = basicCredentialsIn(authorization)?.name ?? /^Bearer +([^:]*):/i.exec(authorization ?? '')?.[1]
    return name === undefined ? logIn() : this.loginLimit.attempt(address, name, logIn)
  }

  /** Whether anybody may use the protocol, with any credentials. */
  get isOpen(): boolean {
    return this.logins.isOpen
  }

  /** The server's certificate, or undefined without TLS. */
  get certificate(): Certificate | undefined {
    return this.#parts.certificate?.value
  }

  /**
   * Returns the secret that a user signs requests with. Undefined if the user is unknown or has only a password hash.
   */
  passwordOf(name: string): string | undefined {
    return this.logins.secretOf(name)
  }

  /**
   * Returns the user to whom an access key belongs. This does not authenticate the request. The caller must first
   * verify the request's signature, using the secret from `passwordOf`.
   */
  userOf(accessKey: string, address: string): User | undefined {
    const user = this.passwordOf(accessKey) === undefined ? undefined : this.logins.loginOf(accessKey)?.user
    return user && isRemoteGuest(user, address) ? undefined : user
  }

  /** Starts listening, and resolves with the bound address as `HOST:PORT`. Throws `ListenFailed`. */
  async listen(server: Server): Promise<string> {
    const { protocol, where } = this.#parts
    const addressWith = (port: number) =>
      where.host.includes(':') ? `[${where.host}]:${port}` : `${where.host}:${port}`
    const { promise, resolve, reject } = Promise.withResolvers<void>()
    server.once('error', reject).listen(where, resolve)
    await promise.catch((error) => {
      const listen = addressWith(where.port)
      const sentence = `${protocol} cannot listen on ${listen}: check that the port is free and that the address belongs to this machine`
      throw new GrapevineError('ListenFailed', sentence, { addresses: [listen] }, error)
    })
    return addressWith((server.address() as AddressInfo).port)
  }

  /**
   * Starts watching the users file and the TLS files for changes. A change to the users applies immediately, and a new
   * certificate applies to new connections.
   */
  watch(server: Server | SecureServer, { report }: Broker): void {
    const { passwords, certificate } = this.#parts
    const onRefused = (reason: string) => report({ type: 'file-refused', reason, time: Date.now() })
    this.#parts.broker.inventory.certificates.add(this.#expiries)
    if (passwords instanceof WatchedFiles) passwords.watch({ onRefused, onChange: () => this.logins.announceChange() })
    if ('setSecureContext' in server)
      certificate?.watch({ onRefused, onChange: (changed) => server.setSecureContext(changed) })
  }

  close(): void {
    const { passwords, certificate } = this.#parts
    if (passwords instanceof WatchedFiles) passwords.close()
    certificate?.close()
    this.#parts.broker.inventory.certificates.delete(this.#expiries)
    this.logins.close()
  }
}

function checkListener({ noAdmin, name, advertise, anonymous, plain, users, tls, ...tokens }: AccessOptions): void {
  if (anonymous && (users ?? tokens.tokenKey ?? tokens.oidc) !== undefined)
    throw optionError('anonymous', 'an anonymous listener has no users')
  if (anonymous && noAdmin) throw optionError('anonymous', 'every client of an anonymous listener is an administrator')
  if (plain && tls !== undefined) throw optionError('plain', 'a plain listener has no certificate')
  if (name !== undefined && !/^[\w-]{1,40}$/.test(name))
    throw optionError('name', "a listener's name has up to 40 letters, digits, hyphens and underscores")
  const address = advertisedOf(advertise, 1)
  if (address !== undefined) parseHostPort(address, 'advertise')
}

function advertisedOf(advertise: string | undefined, port: number): string | undefined {
  return advertise === undefined || /:\d+$/.test(advertise) ? advertise : `${advertise}:${port}`
}

async function hasUsers({ users: { accounts } }: Broker): Promise<boolean> {
  // Wait until the registry has been replicated to this peer. A new peer knows no users before that.
  if (!accounts.areUsed) await accounts.ready()
  return accounts.areUsed
}

/** A chain ends with the first of its certificates, and so do the clients of an authority. */
function expiriesOf({ cert, ca }: Partial<Certificate> = {}) {
  const all = `${cert}${ca}`.match(/-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g) ?? []
  return all.map((text) => {
    const { subject = '', serialNumber, validTo } = new X509Certificate(text)
    const name = `${subject.replaceAll('\n', ', ')} (serial ${serialNumber})`
    return { kind: 'certificate' as const, name, at: Date.parse(validTo) }
  })
}

function certificateOf({ cert, key, ca }: TlsFiles): Promise<WatchedFiles<Certificate>> {
  const parse = ([certText = '', keyText = '', caText]: string[]) => {
    const certificate = { cert: certText, key: keyText, ca: caText }
    try {
      // Node would treat an empty string as "no certificate" instead of failing.
      if (certText === '' || keyText === '') throw new Error('one of the files is empty')
      createSecureContext(certificate)
    } catch (error) {
      const sentence = `tls: ${cert} and ${key} are not a valid certificate and key: ${(error as Error).message}`
      throw new GrapevineError('InvalidOption', sentence, { option: 'tls' }, error)
    }
    try {
      // Check the CA file explicitly. If that file were empty, Node would trust the public authorities instead of
      // failing.
      if (caText !== undefined) new X509Certificate(caText)
    } catch (error) {
      const sentence = `tls: ${ca} has no certificate: ${(error as Error).message}`
      throw new GrapevineError('InvalidOption', sentence, { option: 'tls' }, error)
    }
    return certificate
  }
  return WatchedFiles.read({ paths: ca === undefined ? [cert, key] : [cert, key, ca], option: 'tls', parse })
}
