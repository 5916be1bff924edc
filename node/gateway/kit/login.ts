/** Checks who connects: with a name and a password, or with the name in a certificate. */
import { anybody, type User } from '../../broker/permissions.ts'
import { isEqualInConstantTime } from '../http/guard.ts'
import type { Passwords } from '../users.ts'

export interface Login {
  readonly user: User
  /** False once the user is removed. */
  isValid(): boolean
}

export interface Credentials {
  readonly name: string
  /** Undefined if a certificate has proved the name. */
  readonly password: string | undefined
}

/** Reads the response of the SASL mechanism PLAIN. */
export function plainCredentialsIn(response: Uint8Array): Credentials {
  const [, name = '', password = ''] = Buffer.from(response).toString().split('\0')
  return { name, password }
}

export interface LoginsParts {
  /** The users of `--users`, who may do everything. */
  passwords: { readonly value: Passwords } | undefined
}

export class Logins {
  readonly #parts: LoginsParts
  readonly #listeners = new Set<() => void>()

  constructor(parts: LoginsParts) {
    this.#parts = parts
  }

  /** Whether anybody may log in, with any credentials. */
  get isOpen(): boolean {
    return this.#parts.passwords === undefined
  }

  /** Resolves with undefined if the login is refused. */
  async logIn({ name, password }: Credentials): Promise<Login | undefined> {
    const { passwords } = this.#parts
    const user = { ...anybody, name }
    if (passwords === undefined) return { user, isValid: () => true }
    const expected = passwords.value.get(name)
    if (expected === undefined || !isEqualInConstantTime(password ?? expected, expected)) return undefined
    return { user, isValid: () => passwords.value.has(name) }
  }

  /** Calls `listener` when users may have been removed. */
  onChange(listener: () => void): void {
    this.#listeners.add(listener)
  }

  announceChange(): void {
    for (const listener of this.#listeners) listener()
  }
}
