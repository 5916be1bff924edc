/**
 * Issues and redeems tickets. A ticket is the random value that an expiring invite contains instead of the secret. Only
 * the issuing peer redeems a ticket, so a single use needs no agreement between peers.
 */
import { createHash } from 'node:crypto'
import { z } from 'zod'
import { GrapevineError } from '../../base/errors.ts'
import { limits } from '../../base/limits.ts'
import type { Clock, Random, StateDb } from '../../base/ports.ts'
import type { PeerId } from '../../base/types.ts'
import { synced } from '../../storage/store/feed-state.ts'
import { storageError } from '../../storage/store/log-tail.ts'
import { parseValue } from '../registry/kind.ts'
import type { Secret } from './keyring.ts'

/** `unknown` includes tickets that a rotation has cancelled, and expired tickets that have been deleted. */
export type TicketRefusal = 'unknown' | 'expired' | 'used'

const rows = 'secret/ticket/'
const termsShape = z.object({
  /** The hash of the secret under which the ticket was issued. */
  secret: z.string(),
  expiresAt: z.number(),
  once: z.boolean(),
  usedBy: z.string().optional(),
})
type Terms = z.infer<typeof termsShape>

export class Tickets {
  readonly #state: StateDb
  readonly #ports: { clock: Clock; random: Random }
  /** Keyed by the row's name, which contains the ticket's hash. The ticket itself is not stored. */
  readonly #terms = new Map<string, Terms>()

  private constructor(state: StateDb, ports: { clock: Clock; random: Random }) {
    this.#state = state
    this.#ports = ports
  }

  static async open(state: StateDb, ports: { clock: Clock; random: Random }): Promise<Tickets> {
    const tickets = new Tickets(state, ports)
    for await (const [row, value] of state.iterator({ gt: rows, lt: `${rows}~` })) {
      const terms = parseValue(termsShape, Buffer.from(value).toString())
      if (terms !== undefined) tickets.#terms.set(row, terms)
    }
    return tickets
  }

  /** Rejects with `InviteRefused`, `StorageFull` or `StorageFailed`. */
  async issue(secret: Secret, expiresAt: number, once: boolean): Promise<string> {
    const ended = [...this.#terms].flatMap(([row, terms]) => (this.#endOf(terms, secret) === undefined ? [] : [row]))
    if (this.#terms.size - ended.length >= limits.invitesMax) {
      const message = `this peer already has ${limits.invitesMax} invites that have not expired: wait until some expire, or create the invite on another peer`
      throw new GrapevineError('InviteRefused', message, { reason: 'full' })
    }
    const ticket = Buffer.from(this.#ports.random.bytes(32)).toString('base64url')
    await this.#write(rows + hashOf(ticket), { secret: hashOf(secret.key), expiresAt, once }, ended)
    return ticket
  }

  /**
   * Resolves with undefined if the peer may have the secret. The peer that used a ticket may use it again, because the
   * first answer may have been lost.
   */
  async redeem(secret: Secret, ticket: string, peer: PeerId): Promise<TicketRefusal | undefined> {
    const row = rows + hashOf(ticket)
    const terms = this.#terms.get(row)
    if (terms === undefined) return 'unknown'
    const end = this.#endOf(terms, secret)
    if (end !== undefined || !terms.once) return end
    if ((terms.usedBy ?? peer) !== peer) return 'used'
    await this.#write(row, { ...terms, usedBy: peer }, [])
    return undefined
  }

  /** Returns when each invite expires that can still admit a peer. */
  expiries(secret: Secret): number[] {
    const valid = [...this.#terms.values()].filter((terms) => !terms.usedBy && this.#endOf(terms, secret) === undefined)
    return valid.map(({ expiresAt }) => expiresAt)
  }

  #endOf(terms: Terms, secret: Secret): TicketRefusal | undefined {
    if (terms.secret !== hashOf(secret.key)) return 'unknown'
    return this.#ports.clock.now() >= terms.expiresAt ? 'expired' : undefined
  }

  /** Changes the memory before the disk, so that two peers cannot both use a ticket while the write is in progress. */
  async #write(row: string, terms: Terms, ended: readonly string[]): Promise<void> {
    for (const key of ended) this.#terms.delete(key)
    this.#terms.set(row, terms)
    const put = { type: 'put' as const, key: row, value: Buffer.from(JSON.stringify(terms)) }
    await this.#state.batch([...ended.map((key) => ({ type: 'del' as const, key })), put], synced).catch((error) => {
      throw storageError(error, 'state')
    })
  }
}

function hashOf(text: string): string {
  return createHash('sha256').update(text).digest('base64url')
}
