/**
 * Stores the keyring in the state database. The row is encrypted with a key derived from the peer's private key,
 * because other users of the machine may be able to read the database, but not the file with the private key.
 */
import { createCipheriv, createDecipheriv, createHmac } from 'node:crypto'
import { z } from 'zod'
import { Serial } from '../../base/async.ts'
import type { Random, StateDb } from '../../base/ports.ts'
import { synced } from '../../storage/store/feed-state.ts'
import { storageError } from '../../storage/store/log-tail.ts'
import { type Keyring, keyringShape } from './keyring.ts'

export interface Saved {
  readonly keyring: Keyring
  /** The rotated key or the invite's ticket that the peer was last started with. Empty if there was none. */
  readonly given: string
}

const row = 'secret/keyring'
const savedShape = z.object({ keyring: keyringShape, given: z.string() })
const [nonceBytes, tagBytes] = [12, 16]

export class Vault {
  readonly #state: StateDb
  readonly #random: Random
  readonly #key: Uint8Array
  readonly #writes = new Serial()

  constructor(state: StateDb, seed: Uint8Array, random: Random) {
    this.#state = state
    this.#random = random
    this.#key = createHmac('sha256', seed).update('grapevine vault 1').digest()
  }

  /** Resolves with undefined if nothing is stored, or if the row is damaged or belongs to another private key. */
  async load(): Promise<Saved | undefined> {
    const bytes = await this.#state.get(row)
    if (bytes === undefined) return undefined
    try {
      const cipher = createDecipheriv('aes-256-gcm', this.#key, bytes.subarray(0, nonceBytes))
      cipher.setAuthTag(bytes.subarray(-tagBytes))
      const text = Buffer.concat([cipher.update(bytes.subarray(nonceBytes, -tagBytes)), cipher.final()])
      return savedShape.parse(JSON.parse(text.toString()))
    } catch {
      // Node gives a failed decryption no error code.
      return undefined
    }
  }

  /** Writes in the order of the calls. Rejects with `StorageFull` or `StorageFailed`. */
  async save(saved: Saved): Promise<void> {
    const nonce = this.#random.bytes(nonceBytes)
    const cipher = createCipheriv('aes-256-gcm', this.#key, nonce)
    const value = Buffer.concat([nonce, cipher.update(JSON.stringify(saved)), cipher.final(), cipher.getAuthTag()])
    const writing = this.#writes.run(() => this.#state.batch([{ type: 'put', key: row, value }], synced))
    await writing.catch((error) => {
      throw storageError(error, 'state')
    })
  }
}
