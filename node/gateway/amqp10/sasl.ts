/** Logs a client in with SASL: `PLAIN` by password, `EXTERNAL` by certificate, or `ANONYMOUS` without users. */
import type { ClientConnection } from '../kit/connection.ts'
import { type Credentials, type Login, type Logins, plainCredentialsIn } from '../kit/login.ts'
import type { Composite } from './composites.ts'
import type { FrameWriter } from './frames.ts'

const outcomes = { ok: 0, refused: 1 } as const

export class Sasl {
  readonly #client: ClientConnection
  readonly #logins: Logins
  readonly #writer: FrameWriter
  #mechanism: string | undefined

  constructor(client: ClientConnection, logins: Logins, writer: FrameWriter) {
    this.#client = client
    this.#logins = logins
    this.#writer = writer
  }

  offer(): void {
    const mechanisms = ['PLAIN']
    const { certifiedName: name } = this.#client.ends
    // Clients prefer `EXTERNAL` to the password that they were given, so it is offered only if it can succeed.
    if (name !== undefined && (this.#logins.isOpen || this.#logins.loginOf(name))) mechanisms.push('EXTERNAL')
    if (this.#logins.isOpen) mechanisms.push('ANONYMOUS')
    this.#writer.frame(0, 'sasl-mechanisms', { mechanisms })
  }

  /** Logs in a client that has skipped SASL. That needs a certificate, or a peer without users. */
  async skip(): Promise<Login | undefined> {
    return this.#logIn(this.#credentialsOf(this.#logins.isOpen ? 'ANONYMOUS' : 'EXTERNAL'))
  }

  /** Resolves with `challenged` if the client must send another frame. */
  async onFrame({ name, fields }: Composite): Promise<Login | 'challenged' | 'refused'> {
    const isExpected = name === (this.#mechanism === undefined ? 'sasl-init' : 'sasl-response')
    if (!isExpected || (name !== 'sasl-init' && name !== 'sasl-response')) return this.#answer(undefined)
    if (name === 'sasl-init') this.#mechanism = fields.mechanism ?? ''
    if (name === 'sasl-init' && this.#mechanism === 'PLAIN' && !fields.response?.length) {
      this.#writer.frame(0, 'sasl-challenge', { challenge: new Uint8Array() })
      return 'challenged'
    }
    return this.#answer(await this.#logIn(this.#credentialsOf(this.#mechanism, fields.response)))
  }

  #credentialsOf(mechanism: string | undefined, response: Uint8Array = new Uint8Array()): Credentials | undefined {
    const { certifiedName } = this.#client.ends
    if (mechanism === 'PLAIN') return plainCredentialsIn(response)
    if (mechanism === 'EXTERNAL' && certifiedName !== undefined) return { name: certifiedName, password: undefined }
    return mechanism === 'ANONYMOUS' && this.#logins.isOpen ? { name: '', password: '' } : undefined
  }

  async #logIn(credentials: Credentials | undefined): Promise<Login | undefined> {
    const { remoteHost } = this.#client.ends
    if (credentials !== undefined) return this.#logins.logIn(credentials, remoteHost)
    this.#logins.reportRefusal('', remoteHost, 'the client sent neither a password nor a certificate')
    return undefined
  }

  #answer(login: Login | undefined): Login | 'refused' {
    this.#writer.frame(0, 'sasl-outcome', { code: login === undefined ? outcomes.refused : outcomes.ok })
    return login ?? 'refused'
  }
}
