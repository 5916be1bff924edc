/** Options of `createPeer`. */
import { z } from 'zod'
import { GrapevineError } from './errors.ts'
import { addressOf, isLoopback } from './host/address.ts'
import { type DnsName, parseDnsName } from './host/dns-discovery.ts'
import { decodeInvite } from './invite.ts'
import { limits } from './limits.ts'
import type { TopicName } from './types.ts'
import { checkOptions, invalidOption } from './validate.ts'
import { isOpaque, shown } from './wire/given.ts'
import { parseTopic } from './wire/topic.ts'

type LogLevel = 'silent' | 'fatal' | 'error' | 'warn' | 'info' | 'debug' | 'trace'

export interface PeerOptions {
  /** The peer's folder, created if missing. Default `null`: in memory, up to a quarter of it, and lost on closing. */
  data?: string | null
  /** Multiaddrs to listen on. Default `['/ip4/127.0.0.1/tcp/0']`. Others than loopback need `mesh` or `open`. */
  listen?: string[]
  /**
   * Peers to join, tried for ever: multiaddrs, invites (with the mesh secret), `dns:NAME` or `dns:NAME:PORT`
   * (4001) for all its addresses. Groups, queues and named subscriptions wait up to 10 s for a first friend.
   */
  join?: string[]
  /**
   * How often writes are synced to disk, ms. Default 0: before they count as stored. Otherwise a power cut loses
   * records since the last sync, even confirmed ones; the end of the process loses none.
   */
  syncEveryMs?: number
  /** The secret shared by all peers of a mesh. Default: none, which finds other peers without one. */
  mesh?: string
  /**
   * Lets a folder with records join another mesh, or one without a secret. Default false: refused (`MeshChanged`),
   * since a forgotten secret would hand the records to strangers.
   */
  changeMesh?: boolean
  /** Allows listening beyond loopback without a secret: anyone who reaches the port joins the mesh. Default false. */
  open?: boolean
  /** How many peers keep each topic, whether or not they subscribe: 0 to 16, default 3. */
  keep?: number
  /**
   * How many peers a new mesh starts with. The first log is created only when so many peers know each other, so that
   * peers that start together cannot form two meshes. Default 1.
   */
  expectPeers?: number
  /** Topics to carry without a subscription. */
  carry?: string[]
  /** What people call this peer: up to 64 bytes. Default: the name of the machine. */
  name?: string
  /** A `guest` is short-lived and never keeps topics for others. Default `peer`. */
  role?: 'peer' | 'guest'
  /** Finds peers on this machine, and on the LAN when listening beyond loopback. Default true. */
  discover?: boolean
  /** How long a publish waits for its confirmations, ms. Default 30,000. */
  confirmTimeoutMs?: number
  /**
   * Removes old records, even undelivered ones, by age and by size of each topic. Whole segments go, up to 64 MiB;
   * the last one after `maxAgeMs` without writes. Default: keeps all.
   */
  retention?: { maxAgeMs?: number; maxBytes?: number }
  /** OpenTelemetry spans, and trace context in record headers. Default false. */
  tracing?: boolean
  /** Level of the JSON lines on stderr. Default `silent`. */
  logLevel?: LogLevel
}

/** With defaults. Invites in `join` are replaced by their addresses. */
export interface CheckedOptions {
  data: string | null
  syncEveryMs: number
  listen: string[]
  join: string[]
  names: DnsName[]
  mesh: string
  changeMesh: boolean
  keep: number
  expectPeers: number
  carry: TopicName[]
  name?: string | undefined
  role: 'peer' | 'guest'
  discover: boolean
  confirmTimeoutMs: number
  retention: { maxAgeMs?: number; maxBytes?: number }
  tracing: boolean
  logLevel: LogLevel
}

const levels = ['silent', 'fatal', 'error', 'warn', 'info', 'debug', 'trace'] as const
const flag = (usual: boolean) => z.boolean().default(usual).describe('takes true or false')
const list = (items: string) =>
  z.array(z.string({ error: `takes ${items} as strings` }), { error: `takes a list of ${items}` }).default([])
const duration = z.number().positive().max(Number.MAX_SAFE_INTEGER)

const retentionShape = z.strictObject({
  maxAgeMs: duration.optional().describe('takes milliseconds above 0'),
  maxBytes: z.int().positive().optional().describe('takes a number of bytes above 0'),
})

const shape = z.strictObject({
  data: z.string().min(1).nullable().default(null).describe('takes the path of a folder, or null for memory only'),
  syncEveryMs: z.int().min(0).max(3_600_000).default(0).describe('takes whole milliseconds from 0, up to an hour'),
  listen: list('multiaddrs'),
  join: list('multiaddrs, invites or dns:NAME'),
  mesh: z.string().min(1).optional().describe('takes a secret of at least one character'),
  changeMesh: flag(false),
  open: flag(false),
  keep: z.int().min(0).max(16).default(3).describe('takes a whole number from 0 to 16'),
  expectPeers: z
    .int()
    .min(1)
    .max(limits.cardsMax)
    .default(1)
    .describe(`takes a whole number from 1 to ${limits.cardsMax}`),
  carry: list('topics'),
  name: z
    .string()
    .regex(/^\P{C}+$/u)
    .refine((text) => Buffer.byteLength(text) <= limits.peerNameBytesMax)
    .optional()
    .describe(`takes a text of 1 to ${limits.peerNameBytesMax} bytes, without control characters`),
  role: z.enum(['peer', 'guest']).default('peer').describe("takes 'peer' or 'guest'"),
  discover: flag(true),
  confirmTimeoutMs: duration.default(limits.confirmTimeoutMs).describe('takes milliseconds above 0'),
  retention: z.custom<object>(isPlainObject).default({}).describe('takes { maxAgeMs, maxBytes }'),
  tracing: flag(false),
  logLevel: z
    .enum(levels)
    .default('silent')
    .describe(`takes one of ${levels.join(', ')}`),
})

/** Throws `InvalidOption`, `InvalidTopic`, or `MeshOpen` for an unprotected peer beyond loopback. */
export function checkPeerOptions(options: PeerOptions = {}): CheckedOptions {
  if (!isPlainObject(options))
    throw invalidOption('options', `takes an object such as { data: './data' }, not ${shown(options)}`)
  const { open, mesh, ...rest } = checkOptions(shape, options, { hidesValues: true })
  const retention = checkOptions(retentionShape, rest.retention, { parent: 'retention', hidesValues: true })
  const listen = rest.listen.length > 0 || options.listen ? rest.listen : ['/ip4/127.0.0.1/tcp/0']
  for (const address of listen) checkAddress('listen', address)

  const joined = openJoins(rest.join, mesh)
  const exposed = listen.find((address) => !isLoopback(address))
  if (exposed !== undefined && joined.mesh === '' && !open) throw meshOpen(exposed, rest.join.some(decodeInvite))
  return { ...rest, retention, listen, ...joined, carry: rest.carry.map((name) => parseTopic(name)) }
}

function meshOpen(address: string, hasInvite: boolean): GrapevineError<'MeshOpen'> {
  const advice = hasInvite
    ? 'the invite has no secret, because its peer runs without one. Start that peer with a mesh secret and make a new invite'
    : 'give a mesh secret or an invite'
  const sentence = `listening on ${address} would let anybody who reaches it into the mesh: ${advice}, or give \`open\` if that is meant`
  return new GrapevineError('MeshOpen', sentence, { address })
}

function openJoins(join: string[], mesh: string | undefined): { join: string[]; names: DnsName[]; mesh: string } {
  const addresses: string[] = []
  const names: DnsName[] = []
  let secret = mesh
  for (const text of join) {
    if (text.startsWith('dns:')) {
      const name = parseDnsName(text)
      if (name === undefined)
        throw invalidOption('join', `has ${JSON.stringify(text)}, which is no name such as dns:peers.example.org:4001`)
      names.push(name)
      continue
    }
    const invite = decodeInvite(text)
    for (const address of invite?.addresses ?? [text]) {
      checkAddress('join', address)
      addresses.push(address)
    }
    if (!invite?.secret) continue
    if (secret !== undefined && secret !== invite.secret) {
      throw invalidOption(
        'join',
        'has an invite to another mesh than `mesh` (or another invite) names: use one of them',
      )
    }
    secret = invite.secret
  }
  if (new Set(addresses).size > limits.joinsMax)
    throw invalidOption('join', `has more than ${limits.joinsMax} addresses`)
  return { join: addresses, names, mesh: secret ?? '' }
}

function checkAddress(option: string, text: string): void {
  if (addressOf(text) !== undefined) return
  throw invalidOption(option, `has ${JSON.stringify(text)}, which is no multiaddr such as /ip4/192.168.1.20/tcp/4001`)
}

/** Refuses a `Map` or `Headers`, which would pass as an empty object. */
function isPlainObject(value: unknown): boolean {
  return typeof value === 'object' && value !== null && !Array.isArray(value) && !isOpaque(value)
}
