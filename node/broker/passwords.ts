/**
 * Creates and verifies salted password hashes. New passwords use scrypt. Users imported from RabbitMQ keep their
 * SHA-256 or SHA-512 hashes.
 */
import { createHash, createHmac, pbkdf2Sync, scrypt, scryptSync, timingSafeEqual } from 'node:crypto'
import { z } from 'zod'
import { limits } from '../base/limits.ts'
import type { Clock, Random } from '../base/ports.ts'

/** For each algorithm, the length of the salt and the length of the hash, in bytes. */
const sizes = { scrypt: [16, 32], sha256: [4, 32], sha512: [4, 64] } as const

export const passwordHash = z
  .object({
    algorithm: z.enum(['scrypt', 'sha256', 'sha512']),
    /** The salt followed by the hash, in base64. This is RabbitMQ's format. */
    salted: z.base64(),
  })
  .refine(({ algorithm, salted }) => Buffer.from(salted, 'base64').length === sizes[algorithm][0] + sizes[algorithm][1])
export type PasswordHash = z.infer<typeof passwordHash>

export const scramHashes = ['sha256', 'sha512'] as const
export type ScramHash = (typeof scramHashes)[number]

/** What a server needs to verify a SCRAM login (RFC 5802). The salt and the keys are base64. */
export const scramKeys = z.object({
  salt: z.base64(),
  iterations: z.int(),
  storedKey: z.base64(),
  serverKey: z.base64(),
})
export type ScramKeys = z.infer<typeof scramKeys>

/** Twice the minimum. Each client repeats this work for every connection. */
const scramIterations = 8_192

export function scramKeysFrom(
  hash: ScramHash,
  { salt, iterations, saltedPassword }: { salt: Buffer; iterations: number; saltedPassword: Buffer },
): ScramKeys {
  const keyOf = (name: string) => createHmac(hash, saltedPassword).update(name).digest()
  const storedKey = createHash(hash).update(keyOf('Client Key')).digest('base64')
  return { salt: salt.toString('base64'), iterations, storedKey, serverKey: keyOf('Server Key').toString('base64') }
}

export class PasswordHasher {
  readonly #random: Random
  readonly #clock: Clock
  /**
   * Caches a SHA-256 digest of each password that has passed the scrypt check. Later checks compare this digest,
   * because scrypt takes 50 ms, which is too slow for every request.
   */
  readonly #proven = new WeakMap<PasswordHash, Buffer>()
  /** The scrypt checks that are queued or running. Connections that send the same password share one check. */
  readonly #checks = new Map<string, Promise<boolean>>()
  #last: Promise<unknown> = Promise.resolve()

  constructor({ random, clock }: { random: Random; clock: Clock }) {
    this.#clock = clock
    this.#random = random
  }

  /**
   * Hashes a new password. This blocks the main thread briefly, which is acceptable because new passwords are rare.
   * Avoiding the thread pool keeps simulator runs deterministic.
   */
  async hash(password: string): Promise<PasswordHash> {
    const salt = this.#random.bytes(sizes.scrypt[0])
    const hash = await this.#inTurn(async () => {
      await this.#clock.breathe()
      return scryptSync(password, salt, sizes.scrypt[1])
    })
    return { algorithm: 'scrypt', salted: Buffer.concat([salt, hash]).toString('base64') }
  }

  scramKeysOf(password: string, hash: ScramHash): ScramKeys {
    const salt = Buffer.from(this.#random.bytes(16))
    const saltedPassword = pbkdf2Sync(password, salt, scramIterations, hash === 'sha256' ? 32 : 64, hash)
    return scramKeysFrom(hash, { salt, iterations: scramIterations, saltedPassword })
  }

  /** Resolves with whether the password is correct. Also resolves with false if too many checks are already queued. */
  async matches(password: string, stored: PasswordHash): Promise<boolean> {
    const { algorithm, salted } = stored
    const bytes = Buffer.from(salted, 'base64')
    const [salt, expected] = [bytes.subarray(0, sizes[algorithm][0]), bytes.subarray(sizes[algorithm][0])]
    const digest = createHash(algorithm === 'sha512' ? 'sha512' : 'sha256')
      .update(salt)
      .update(password)
      .digest()
    const quick = algorithm === 'scrypt' ? this.#proven.get(stored) : expected
    if (quick !== undefined) return timingSafeEqual(digest, quick)
    const key = `${salted} ${digest.toString('base64')}`
    const running = this.#checks.get(key)
    if (running !== undefined) return running
    if (this.#checks.size >= limits.passwordChecksMax) return false
    const check = this.#inTurn(() => scryptOf(password, salt)).then((hash) => timingSafeEqual(hash, expected))
    this.#checks.set(key, check)
    const isRight = await check.finally(() => this.#checks.delete(key))
    if (isRight) this.#proven.set(stored, digest)
    return isRight
  }

  /** Runs one hash at a time, because asynchronous scrypt uses the same thread pool as disk I/O. */
  #inTurn(hash: () => Promise<Buffer>): Promise<Buffer> {
    const hashed = this.#last.then(hash, hash)
    this.#last = hashed
    return hashed
  }
}

/** Uses Node's default cost parameters: N = 16,384, r = 8, p = 1. */
function scryptOf(password: string, salt: Uint8Array): Promise<Buffer> {
  return new Promise((resolve, reject) =>
    scrypt(password, salt, sizes.scrypt[1], (error, hash) => (error === null ? resolve(hash) : reject(error))),
  )
}
