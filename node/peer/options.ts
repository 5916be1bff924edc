/** Defines and validates the options of `createPeer`. */
import { z } from 'zod'
import { GrapevineError } from '../base/errors.ts'
import { limits } from '../base/limits.ts'
import type { TopicName } from '../base/types.ts'
import { checkOptions, invalidOption } from '../base/validate.ts'
import { isOpaque, shown } from '../base/wire/given.ts'
import { parseTopic } from '../base/wire/topic.ts'
import { decodeLinkInvite } from '../broker/link/entries.ts'
import { decodeInvite, type Invite } from '../cluster/invite.ts'
import { type Credentials, credentialsOf } from '../cluster/secret/credentials.ts'
import { ruleOf } from '../messaging/push/destinations.ts'
import { addressOf, isLoopback, machineOf, withoutPeerId } from '../network/host/address.ts'
import { type DnsName, parseDnsName } from '../network/host/dns-discovery.ts'

type LogLevel = 'silent' | 'fatal' | 'error' | 'warn' | 'info' | 'debug' | 'trace'

/** The options of `createPeer()`. */
export interface PeerOptions {
  /**
   * The data directory, which is created if it does not exist. With `null` (default), the peer holds its records in
   * memory and loses them when it closes. It then uses up to a quarter of the machine's memory for records.
   */
  data?: string | null
  /**
   * The multiaddrs to listen on. Default: `['/ip4/127.0.0.1/tcp/0']`. To listen on an address other than loopback, you
   * must also set `mesh` or `open`.
   */
  listen?: string[]
  /**
   * The public multiaddrs at which other peers reach this peer, such as a forwarded port or a reverse proxy. Other
   * peers and invites get these addresses in addition to the listen addresses. Default: none.
   */
  announce?: string[]
  /**
   * The peers to connect to. The peer retries each entry indefinitely. An entry is one of:
   *
   * - A multiaddr.
   * - An invite, which also provides the cluster secret.
   * - `dns:NAME` or `dns:NAME:PORT`, which stands for all addresses of that name. The default port is 4001.
   *
   * With this option, groups, queues and durable subscriptions wait up to 10 seconds for the first connection.
   */
  join?: string[]
  /** The multiaddrs on which this peer, as part of a hub, accepts the links of sites. Default: none. */
  linkListen?: string[]
  /** The public multiaddrs at which sites reach `linkListen`. Sites are told only these. Default: none. */
  linkAnnounce?: string[]
  /** Invites from `links.invite()`, which make this cluster a site of their hubs. Default: none. */
  link?: string[]
  /**
   * The interval between disk syncs, in ms. Default: 0, which syncs every write before it counts as stored. With a
   * higher value, a power cut loses this peer's records since the last sync, even if they were confirmed. A crash of
   * the process alone does not lose them.
   */
  syncEveryMs?: number
  /**
   * The cluster secret, which all peers of a cluster share. After a rotation, a peer with a data directory uses the
   * stored secret instead of an older one. Default: the secret of an invite in `join`, else GRAPEVINE_MESH, else the
   * secret of this account, which keeps the other accounts of the machine out.
   */
  mesh?: string
  /**
   * If true, a peer whose data directory has records may join a different cluster, or a cluster without a secret.
   * Default: false, so such a start fails with `MeshChanged`. Otherwise, omitting the secret by mistake would replicate
   * your records to unrelated peers.
   */
  changeMesh?: boolean
  /**
   * If true, a peer that is given no cluster secret uses none, and may listen beyond loopback. Anyone who can reach the
   * port can then join the cluster. Default: false.
   */
  open?: boolean
  /**
   * The default replication factor: how many peers store each topic and queue, whether or not they subscribe. From 0 to
   * 16. Default: 3.
   */
  keep?: number
  /**
   * If true, turns on `neverAlone` and `neverDrop`, and makes 3 the default of `expectPeers`. The peer then needs
   * `data` and a cluster secret. Default: false.
   */
  production?: boolean
  /**
   * The number of peers that a new cluster starts with. The cluster is founded once a majority of them has met, so
   * that peers that start apart cannot form two clusters. Default: the length of a `join` list that names this peer.
   */
  expectPeers?: number
  /**
   * Changes a setting of the whole cluster. If true, one of two members with disks waits for its partner even if the
   * partner is known to be down. By default, the cluster keeps its setting, which is false at first.
   */
  neverAlone?: boolean
  /**
   * If true, `retention` also spares the records of a topic that a group or a durable subscription has not
   * acknowledged. At the size limit, publishes then fail with `QueueTooLong`. Default: false.
   */
  neverDrop?: boolean
  /** Publishers are blocked while the disk has less free space. Default: 256 MiB, or a tenth of a smaller disk. */
  minFreeBytes?: number
  /**
   * The publishers of the served protocols are blocked while the process uses more memory. Default: 80 % of the
   * container's or the machine's memory.
   */
  maxMemoryBytes?: number
  /**
   * If true, the served protocols refuse the options that Grapevine cannot honour, and have the real brokers' defaults,
   * as with `grapevine up`. If false, they accept and report such options. Default: false.
   */
  strict?: boolean
  /**
   * The HTTP endpoints that this peer may call for `Queue.push` and SNS. Default: none. An entry is a host name,
   * `*.example.org`, `*` for any public host, an IP address, a range such as `10.0.0.0/8`, or `loopback`, and can end
   * with `:PORT`. If a host name resolves to an address that is not public, list that address too.
   */
  allowPush?: string[]
  /** Topics that this peer stores even without a subscription. */
  carry?: string[]
  /** The display name of this peer, up to 64 bytes. Default: the host name. */
  name?: string
  /**
   * The rack or site of this peer, up to 64 bytes. Replicas and voters are spread over zones, so that a cluster with
   * three zones survives the loss of a whole zone. Default: none.
   */
  zone?: string
  /**
   * A `guest` is neither a replica nor a voter, and stores only what it uses. On the data directory of a member, it
   * first hands over that member's votes and replicas. Default: `peer`.
   */
  role?: 'peer' | 'guest'
  /**
   * If true, the cluster does not remember this guest, and the member whose data directory it borrows stays a member.
   * Needs `role: 'guest'`. Default: false.
   */
  temporary?: boolean
  /**
   * Whether the peer discovers other peers automatically. It searches this machine, and also the local network if it
   * listens beyond loopback. Default: true.
   */
  discover?: boolean
  /** How long a publish waits for other peers to confirm the record, in ms. Default: 30,000. */
  confirmTimeoutMs?: number
  /**
   * Limits the age and the size of each topic on this peer. Retention removes the oldest records of a topic, but no
   * unacknowledged message of a queue, and no record without its second copy. By default, the peer keeps all records.
   *
   * The peer removes whole files (segments) of up to 64 MiB. It removes a topic's newest segment only after the topic
   * has received no records for `maxAgeMs`.
   */
  retention?: { maxAgeMs?: number; maxBytes?: number }
  /** If true, creates OpenTelemetry spans, and adds the trace context to the headers of records. Default: false. */
  tracing?: boolean
  /**
   * The level of the JSON log that the peer writes to standard error. By default, the peer writes no log, but emits a
   * process warning when confirmed records are in danger.
   */
  logLevel?: LogLevel
  /** If false, the log leaves out events without a stack trace, for a program that prints them. Default: true. */
  logEvents?: boolean
}

/** The validated options, with defaults applied. Each invite in `join` has been replaced by its addresses. */
export interface CheckedOptions
  extends Credentials,
    Required<
      Omit<
        PeerOptions,
        'mesh' | 'name' | 'zone' | 'neverAlone' | 'production' | 'minFreeBytes' | 'maxMemoryBytes' | 'logEvents'
      >
    > {
  logEvents?: boolean | undefined
  minFreeBytes?: number | undefined
  maxMemoryBytes?: number | undefined
  neverAlone?: boolean | undefined
  production?: boolean | undefined
  names: DnsName[]
  carry: TopicName[]
  name?: string | undefined
  zone?: string | undefined
}

const levels = ['silent', 'fatal', 'error', 'warn', 'info', 'debug', 'trace'] as const
const flag = (usual: boolean) => z.boolean().default(usual).describe('takes true or false')
const list = (items: string) =>
  z.array(z.string({ error: `takes ${items} as strings` }), { error: `takes a list of ${items}` }).default([])
const label = z
  .string()
  .regex(/^\P{C}+$/u)
  .refine((text) => Buffer.byteLength(text) <= limits.peerNameBytesMax)
  .optional()
  .describe(`takes a text of 1 to ${limits.peerNameBytesMax} bytes, without control characters`)
const duration = z.number().positive().max(Number.MAX_SAFE_INTEGER)

const retentionShape = z.strictObject({
  maxAgeMs: duration.optional().describe('takes milliseconds above 0'),
  maxBytes: z.int().positive().optional().describe('takes a number of bytes above 0'),
})

const shape = z.strictObject({
  data: z.string().min(1).nullable().default(null).describe('takes the path of a directory, or null for memory only'),
  syncEveryMs: z.int().min(0).max(3_600_000).default(0).describe('takes whole milliseconds from 0, up to an hour'),
  listen: list('multiaddrs'),
  announce: list('multiaddrs'),
  join: list('multiaddrs, invites or dns:NAME'),
  linkListen: list('multiaddrs'),
  linkAnnounce: list('multiaddrs'),
  link: list('invites'),
  mesh: z.string().min(1).optional().describe('takes a secret of at least one character'),
  changeMesh: flag(false),
  open: flag(false),
  keep: z.int().min(0).max(16).default(3).describe('takes a whole number from 0 to 16'),
  expectPeers: z
    .int()
    .min(1)
    .max(limits.cardsMax)
    .optional()
    .describe(`takes a whole number from 1 to ${limits.cardsMax}`),
  neverAlone: z.boolean().optional().describe('takes true or false'),
  strict: z.boolean().default(false).describe('takes true or false'),
  production: z.boolean().optional().describe('takes true or false'),
  neverDrop: z.boolean().optional().describe('takes true or false'),
  minFreeBytes: z.int().min(0).optional().describe('takes a whole number of bytes'),
  maxMemoryBytes: z.int().min(1).optional().describe('takes a whole number of bytes above 0'),
  carry: list('topics'),
  allowPush: list('hosts or addresses'),
  name: label,
  zone: label,
  role: z.enum(['peer', 'guest']).default('peer').describe("takes 'peer' or 'guest'"),
  temporary: flag(false),
  discover: flag(true),
  confirmTimeoutMs: duration.default(limits.confirmTimeoutMs).describe('takes milliseconds above 0'),
  retention: z.custom<object>(isPlainObject).default({}).describe('takes { maxAgeMs, maxBytes }'),
  tracing: flag(false),
  logEvents: z.boolean().optional().describe('takes true or false'),
  logLevel: z
    .enum(levels)
    .default('silent')
    .describe(`takes one of ${levels.join(', ')}`),
})

/**
 * Validates the options and applies the defaults. Throws `InvalidOption` or `InvalidTopic`. Throws `MeshOpen` if the
 * peer would listen beyond loopback with neither a secret nor `open`. `fallback` is the default of `mesh`.
 */
export function checkPeerOptions(options: PeerOptions = {}, fallback?: string): CheckedOptions {
  if (!isPlainObject(options))
    throw invalidOption('options', `takes an object such as { data: './data' }, not ${shown(options)}`)
  const { mesh, ...rest } = checkOptions(shape, options, { hidesValues: true })
  if (rest.temporary && rest.role !== 'guest') throw invalidOption('temporary', "needs `role: 'guest'`")
  const retention = checkOptions(retentionShape, rest.retention, { parent: 'retention', hidesValues: true })
  const listen = rest.listen.length > 0 || options.listen ? rest.listen : ['/ip4/127.0.0.1/tcp/0']
  for (const address of listen) checkListened('listen', address)
  for (const address of rest.linkListen) checkListened('linkListen', address)
  for (const option of ['announce', 'linkAnnounce'] as const)
    for (const address of rest[option]) checkAnnounced(option, address)
  if (rest.linkAnnounce.length > 0 && rest.linkListen.length === 0)
    throw invalidOption('linkAnnounce', 'needs `linkListen`')
  for (const invite of rest.link) decodeLinkInvite(invite)
  if (rest.link.length > 0 && rest.data === null && rest.join.length === 0)
    throw invalidOption('link', 'needs a data directory, which keeps the key of the site and its unsent messages')
  for (const text of rest.allowPush.filter((each) => ruleOf(each) === undefined))
    throw invalidOption('allowPush', `has ${shown(text)}, which is not a host name, an IP address, a range or loopback`)

  const joined = openJoins(rest.join, mesh, fallback)
  const exposed = listen.find((address) => !isLoopback(address))
  if (exposed !== undefined && joined.mesh === '' && !joined.invitation && !rest.open)
    throw meshOpen(exposed, rest.join.some(decodeInvite))
  const carry = rest.carry.map((name) => parseTopic(name))
  return { ...rest, ...safetyOf(rest, joined), retention, listen, ...joined, carry }
}

type Safety = 'expectPeers' | 'neverAlone' | 'neverDrop'

/** Returns the options whose defaults depend on `production`. Throws `InvalidOption`. */
function safetyOf(
  given: Pick<PeerOptions, Safety | 'production' | 'data'>,
  { mesh, invitation }: Credentials,
): Pick<CheckedOptions, Safety> {
  const { production, data, expectPeers, neverDrop = false } = given
  if (!production) return { expectPeers: expectPeers ?? 1, neverDrop }
  if (data === null) throw invalidOption('production', 'needs a data directory: set `data`')
  if (mesh === '' && invitation === undefined)
    throw invalidOption('production', 'needs a cluster secret: set `mesh`, or join with an invite')
  for (const option of ['neverAlone', 'neverDrop'] as const)
    if (given[option] === false)
      throw invalidOption('production', `turns on \`${option}\`: do not turn that option off`)
  return { expectPeers: expectPeers ?? 3, neverAlone: true, neverDrop: true }
}

function meshOpen(address: string, hasInvite: boolean): GrapevineError<'MeshOpen'> {
  const advice = hasInvite
    ? 'the invite has no secret, because its peer runs without one. Start that peer with a cluster secret and create a new invite'
    : 'set one in GRAPEVINE_MESH or `mesh`, or join with an invite'
  const sentence = `listening on ${address} needs a cluster secret that the peers on other machines share: ${advice}. To allow anybody to join, set \`open\``
  return new GrapevineError('MeshOpen', sentence, { address })
}

function openJoins(
  join: string[],
  mesh: string | undefined,
  fallback: string | undefined,
): { join: string[]; names: DnsName[] } & Credentials {
  const addresses: string[] = []
  const names: DnsName[] = []
  const invites: Invite[] = []
  for (const text of join) {
    if (text.startsWith('dns:')) {
      const name = parseDnsName(text)
      if (name === undefined)
        throw invalidOption(
          'join',
          `has ${JSON.stringify(text)}, which is not a DNS name such as dns:peers.example.org:4001`,
        )
      names.push(name)
      continue
    }
    const invite = decodeInvite(text)
    for (const address of invite?.addresses ?? [text]) {
      checkAddress('join', address)
      addresses.push(address)
    }
    if (invite !== undefined) invites.push(invite)
  }
  if (new Set(addresses).size > limits.joinsMax)
    throw invalidOption('join', `has more than ${limits.joinsMax} addresses`)
  const isInvited = invites.some(({ secret, ticket }) => secret !== '' || ticket !== undefined)
  const secret = mesh ?? (isInvited ? undefined : fallback || undefined)
  return { join: addresses, names, ...credentialsOf(secret, invites) }
}

function checkAddress(option: string, text: string): void {
  if (addressOf(text) !== undefined) return
  throw invalidOption(
    option,
    `has ${JSON.stringify(text)}, which is not a multiaddr such as /ip4/192.168.1.20/tcp/4001`,
  )
}

function checkListened(option: string, text: string): void {
  checkAddress(option, text)
  if (!/\/(wss|tls)(\/|$)/.test(text)) return
  throw invalidOption(
    option,
    `has ${JSON.stringify(text)}, but a peer does not serve TLS: listen on /ws behind a proxy, and announce the proxy's address`,
  )
}

const announceable =
  /^\/(dnsaddr\/[^/]+|(ip[46]|dns[46]?)\/[^/]+\/tcp\/[1-9]\d*((\/tls(\/sni\/[^/]+)?)?(\/http-path\/[^/]+)?\/wss?(\/http-path\/[^/]+)?)?)$/

function checkAnnounced(option: string, text: string): void {
  checkAddress(option, text)
  const address = withoutPeerId(String(addressOf(text)))
  if (announceable.test(address) && !['/ip4/0.0.0.0', '/ip6/::'].includes(machineOf(address))) return
  throw invalidOption(
    option,
    `has ${JSON.stringify(text)}, which other peers cannot dial: name a host and a TCP port, as in /dns4/example.org/tcp/4001 or /dns4/example.org/tcp/443/tls/ws`,
  )
}

/** Returns false for a `Map` or `Headers`, which validation would otherwise accept as an empty object. */
function isPlainObject(value: unknown): boolean {
  return typeof value === 'object' && value !== null && !Array.isArray(value) && !isOpaque(value)
}
