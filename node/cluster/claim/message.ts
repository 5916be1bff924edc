/** The requests that arbiters handle, and their responses. See docs/internals/claims.md, "Claims". */
import { z } from 'zod'
import { limits } from '../../base/limits.ts'
import type { PeerId } from '../../base/types.ts'
import type { Subject } from '../members/calls.ts'

const whole = z.int().min(0)
const id = z.string().regex(/^[0-9a-f]{0,16}$/)
const peer = z
  .string()
  .regex(/^[A-Za-z0-9]{40,64}$/)
  .transform((text) => text as PeerId)
const name = z.string().min(1).max(limits.claimNameBytesMax)

/** A Paxos ballot. `by` is a random id of the attempt, so that no two attempts have the same ballot. */
const ballot = z.object({ round: whole, by: id })
export type Ballot = z.infer<typeof ballot>

export const council = z.object({
  /** The council's sequence number in its cluster. 0 means that there is no council yet. */
  epoch: whole,
  id,
  /** The id of the cluster's first council. Clusters that were started separately have different origins. */
  origin: id,
  arbiters: z.array(peer).max(limits.councilSizeMax),
  /** The arbiters without a disk. */
  inMemory: z.array(peer).max(limits.councilSizeMax),
  /** The arbiters that were away at the election, and therefore got no table. */
  away: z.array(peer).max(limits.councilSizeMax).optional(),
})
export type Council = z.infer<typeof council>
export const noCouncil: Council = { epoch: 0, id: '', origin: '', arbiters: [], inMemory: [] }

const holder = z.object({
  /** A random id of the `claim` call that made this claim. */
  id,
  peer,
  value: z.string().max(limits.claimValueBytesMax),
  lease: z.object({ session: id, ms: whole.max(limits.claimLeaseMsMax) }).optional(),
})
export type Holder = z.infer<typeof holder>

/** The state of a name. A released name has no holder but keeps its fencing token. */
const ownership = z.object({ token: whole, holder: holder.optional() })
export type Ownership = z.infer<typeof ownership>

const proposal = z.object({ ballot, ownership })
export type Proposal = z.infer<typeof proposal>

const row = z.tuple([name, proposal])
export type Row = z.infer<typeof row>

const succession = z.object({ ballot, next: council })
export type Succession = z.infer<typeof succession>

const question = z.discriminatedUnion('type', [
  z.object({ type: z.literal('greet') }),
  z.object({ type: z.literal('prepare'), name, ballot }),
  z.object({ type: z.literal('accept'), name, ballot, ownership }),
  z.object({ type: z.literal('renew'), session: id }),
  z.object({ type: z.literal('seal'), ballot }),
  z.object({ type: z.literal('read'), from: whole }),
  z.object({ type: z.literal('install'), next: council, rows: z.array(row), isLast: z.boolean() }),
  z.object({ type: z.literal('elect'), ballot, next: council }),
])
export type Question = z.infer<typeof question>

const verdict = z.object({
  /**
   * The result of the request.
   * - `outbid`: the arbiter has promised a higher ballot.
   * - `sealed`: the council is being replaced.
   * - `unable`: the arbiter does not have this council's table of names.
   * - `full`: the table has no room for another name.
   */
  outcome: z.enum(['granted', 'outbid', 'sealed', 'unable', 'full']),
  /** With `outbid`: the round of the ballot that the arbiter has promised. */
  round: whole.optional(),
  accepted: proposal.optional(),
  /** A lower bound on the time since the holder last renewed its lease. */
  silentMs: whole.optional(),
  succession: succession.optional(),
  hasTable: z.boolean().optional(),
  /** Whether the arbiter was restored from a backup, and may have forgotten promises. */
  isRestored: z.boolean().optional(),
  known: z.array(z.object({ peer, hasDisk: z.boolean(), isPresent: z.boolean() })).optional(),
  rows: z.array(row).optional(),
  isLast: z.boolean().optional(),
})
export type Verdict = z.infer<typeof verdict>

/** Every request and response carries the newest council that its sender knows. */
export const claimCalls: Subject<{ council: Council; question: Question }, { council: Council; verdict: Verdict }> = {
  name: 'claim',
  request: z.object({ council, question }),
  answer: z.object({ council, verdict }),
}

export function isHigher(a: Ballot, b: Ballot | undefined): boolean {
  return b === undefined || a.round > b.round || (a.round === b.round && a.by > b.by)
}

/** Returns as many rows as fit into one message, starting at index `from`. */
export function pageOf(rows: readonly Row[], from: number): { rows: Row[]; isLast: boolean } {
  let to = from
  for (let bytes = 0; to < rows.length && bytes < limits.frameBytesMax / 2; to++)
    bytes += Buffer.byteLength(JSON.stringify(rows[to]))
  return { rows: rows.slice(from, to), isLast: to >= rows.length }
}
