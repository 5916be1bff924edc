/** The registry entries of links, and the invite. Each has one kind of writer, so that no write undoes another. */
import { hash } from 'node:crypto'
import { z } from 'zod'
import { GrapevineError, optionError } from '../../base/errors.ts'
import { limits } from '../../base/limits.ts'
import { jsonOf } from '../../base/wire/json.ts'
import { getOrAdd } from '../../base/wire/maps.ts'
import { addressOf, peerOf } from '../../network/host/address.ts'
import type { ForwardParts } from '../forward/parts.ts'
import { Table } from '../forward/table.ts'
import { flowsShape, linkName } from './flows.ts'

/** An address must name a key, or anybody could answer there. */
function isKeyed(text: string): boolean {
  const address = addressOf(text)
  return address !== undefined && peerOf(address) !== undefined
}

export const meshId = z.string().regex(/^[\w-]{16}$/)
export const ticket = z.string().regex(/^[\w-]{43}$/)
const addresses = z.array(z.string().max(512).refine(isKeyed)).max(limits.meshLinkAddressesMax)
export const termsShape = flowsShape.extend({ addresses })
const texts = z.array(z.string())

/** A hub's entries, by the name of the link. */
export const hubTables = {
  settings: new Table(
    'link/',
    z.object({ in: texts, out: texts, namespace: z.string(), bytesPerSecond: z.number().optional() }),
  ),
  invite: new Table('link-invite/', z.object({ ticketHash: z.string(), expiresAt: z.number() })),
  /** `isSuccessor` is set until the sources are rewound for a site that has replaced another. */
  site: new Table(
    'link-site/',
    z.object({ ticketHash: z.string(), key: z.string(), isSuccessor: z.boolean().optional() }),
  ),
}

/** The addresses at which each peer accepts links, by peer. */
export const listeners = new Table('link-listener/', addresses, { needsNoMajority: true })

/** A site's entries, by the name of the link. */
export const siteTables = {
  /** `seen` has the hashes of the latest tickets, because other peers may restart with an earlier invite. */
  login: new Table('uplink/', z.object({ hub: meshId, key: z.string(), ticket, seen: texts })),
  /** What the hub has asked for last. */
  terms: new Table('uplink-terms/', termsShape),
  consent: new Table('uplink-consent/', z.object({ in: texts, out: texts, all: z.boolean().optional() })),
}

const index = z.int().min(0)

/** The source's entries, by the name of the link and the hash of the flow. See `bookmarks.ts`. */
export const bookmarks = new Table(
  'link-bookmark/',
  z.object({
    /** For a log or a stream: its id, and the next offset of each partition. */
    log: z.object({ id: z.string(), next: z.array(index) }).optional(),
    /** For each feed of a topic: the records that were sent, and how many were removed before the flow began. */
    sent: z.record(z.string(), z.object({ low: index, ranges: z.array(z.tuple([index, index])) })).optional(),
    removed: z.record(z.string(), index).optional(),
    /** For subjects: the session that keeps the messages for a while. */
    session: z.object({ namespace: z.string(), key: z.string() }).optional(),
  }),
)

const mesh = new Table('link-mesh/', meshId)

export const linkKinds = [...Object.values(hubTables), ...Object.values(siteTables), listeners, bookmarks, mesh]

export function hashOf(text: string): string {
  return hash('sha256', text, 'base64url')
}

export function randomText({ random }: ForwardParts, bytes: number): string {
  return Buffer.from(random.bytes(bytes)).toString('base64url')
}

/** Returns the id that names this cluster to other clusters. Rejects with `NoMajority`. */
export async function meshIdOf(parts: ForwardParts): Promise<string> {
  const choose = () => chooseMeshId(parts).finally(() => choices.delete(parts.claims))
  return mesh.get(parts, 'id') ?? getOrAdd(choices, parts.claims, choose)
}

/** Concurrent claims of one name would delay each other. */
const choices = new WeakMap<object, Promise<string>>()

async function chooseMeshId(parts: ForwardParts): Promise<string> {
  const id = await agreed(parts, 'link-mesh', randomText(parts, 12))
  await mesh.put(parts, 'id', id)
  return id
}

/** Returns the first value that any peer has proposed for the name. Rejects with `NoMajority`. */
export async function agreed({ claims }: ForwardParts, name: string, value: string): Promise<string> {
  const result = await claims.claim(name, { value, timeoutMs: limits.meshLinkLoginMs / 2 })
  if ('owner' in result) return result.owner.value
  const missing = result.outcome === 'unknown' ? [...result.missing] : []
  const sentence = `a link needs a majority of the cluster's peers, and all peers that a new cluster expects`
  throw new GrapevineError('NoMajority', sentence, { log: '', partition: 0, missing })
}

const invitePrefix = 'gvl1-'
const inviteShape = termsShape.extend({ link: linkName, hub: meshId, ticket })
export type LinkInvitation = z.infer<typeof inviteShape>

export function encodeLinkInvite(invitation: LinkInvitation): string {
  return invitePrefix + Buffer.from(JSON.stringify(invitation)).toString('base64url')
}

/** Throws `InvalidOption`. */
export function decodeLinkInvite(given: string): LinkInvitation {
  const text = String(given).trim()
  if (!text.startsWith(invitePrefix))
    throw optionError(
      'link',
      `the invite of a link begins with ${invitePrefix}: get one from \`grapevine link invite\``,
    )
  const invitation = jsonOf(Buffer.from(text.slice(invitePrefix.length), 'base64url'), inviteShape)
  if (invitation === undefined) throw optionError('link', 'the invite of the link is incomplete: copy all of it')
  return invitation
}
