/**
 * Runs an isolated cluster in this process, for development and tests. See docs/development.md.
 *
 * - `plan.ts` chooses the ports, and `member.ts` opens them for one peer.
 * - `reset.ts` empties the cluster.
 */
import { mkdir, readdir, readFile, writeFile } from 'node:fs/promises'
import { isIP } from 'node:net'
import { join } from 'node:path'
import type { FastifyInstance } from 'fastify'
import { z } from 'zod'
import { sleep } from '../base/async.ts'
import { GrapevineError } from '../base/errors.ts'
import { limits } from '../base/limits.ts'
import { expecting } from '../base/tasks.ts'
import type { Peer } from '../base/types.ts'
import { checkObject, checkOptions, invalidOption } from '../base/validate.ts'
import { createPeer } from '../create.ts'
import type { Gateway } from '../gateway/http/server.ts'
import { systemClock, systemRandom } from '../network/host/system.ts'
import { type Protocol, ports } from '../serve.ts'
import { Member } from './member.ts'
import { type Plan, variablesOf } from './plan.ts'
import { empty } from './reset.ts'

export interface DevOptions {
  /** The number of peers. Default: 1. */
  peers?: number | undefined
  /** The protocols to serve. Default: all. */
  serve?: readonly Protocol[] | undefined
  /** If false, each protocol has its usual port. Default: true. */
  randomPorts?: boolean | undefined
  /** The IP address to listen on. Anybody who reaches it has all permissions. Default: 127.0.0.1. */
  bind?: string | undefined
  /** The host at which Kafka's clients reach the cluster. Default: `bind`, or `localhost` for 0.0.0.0. */
  advertise?: string | undefined
  /** A directory in which the cluster outlives the process. By default, all data is in memory. */
  data?: string | undefined
  /** See `PeerOptions.strict`. */
  strict?: boolean | undefined
  /** The token of the HTTP API. Default: a random token. */
  token?: string | undefined
}

export interface DevCluster extends AsyncDisposable {
  /** The connection strings, such as `AMQP_URL`, and the variables that lead `grapevine` commands to the cluster. */
  readonly env: Readonly<Record<string, string>>
  /** Each peer, with the URL of each of its listeners, and the `HOST:PORT` of its HTTP API. */
  readonly members: readonly { peer: Peer; serves: Readonly<Record<string, string>>; api: string }[]
  /** Returns a link to the web console. The link works once. */
  link(): string
  /** Deletes everything that clients have created. Their connections stay open, except for MQTT's sessions. */
  reset(): Promise<void>
  close(): Promise<void>
}

const flag = z.boolean().optional().describe('takes true or false')
const text = z.string().min(1).optional().describe('takes a text')
const protocols = Object.keys(ports) as Protocol[]
const devOptions = z.strictObject({
  peers: z.int().min(1).max(limits.devPeersMax).optional().describe(`takes 1 to ${limits.devPeersMax}`),
  serve: z
    .array(z.enum(protocols))
    .optional()
    .describe(`takes a list of ${protocols.join(', ')}`),
  randomPorts: flag,
  bind: z.string().refine(isIP).optional().describe('takes an IP address, such as 0.0.0.0'),
  advertise: text,
  data: text,
  strict: flag,
  token: text,
})

/** Resolves when all listeners accept clients. Rejects with `InvalidOption`, `ListenFailed` or `FolderInUse`. */
export async function startCluster(options: DevOptions = {}): Promise<DevCluster> {
  checkObject('options', options)
  const checked = checkOptions(devOptions, options)
  const { serve = protocols, randomPorts: hasRandomPorts = true, bind = '127.0.0.1', advertise } = checked
  if (advertise !== undefined && /:\d+$/.test(advertise) && (checked.peers ?? 1) > 1)
    throw invalidOption('advertise', 'can have a port only with one peer')
  const members: Member[] = []
  let closing: Promise<void> | undefined
  const close = () => {
    closing ??= Promise.all(members.map((member) => member.close())).then(() => undefined)
    return closing
  }
  try {
    await startPeers(checked, { bind, advertise, hasRandomPorts, protocols: [...new Set(serve)] }, members)
    for (const member of members) await member.listen()
    let resetting: Promise<unknown> = Promise.resolve()
    const reset = () => {
      const done = resetting.then(() => empty((members[0] as Member).peer))
      resetting = Promise.allSettled([done])
      return done
    }
    const routes = (app: FastifyInstance) => app.post('/v1/dev/reset', () => reset().then(() => ({})))
    // The API opens last, so that `grapevine wait` returns only when all is ready.
    const gateways: Gateway[] = []
    for (const member of members) gateways.push(await member.openApi(gateways[0]?.token ?? checked.token, routes))
    const [{ address, token, link }] = gateways as [Gateway]
    return {
      env: { ...variablesOf(members.map(({ serves }) => serves)), GRAPEVINE_API: address, GRAPEVINE_TOKEN: token },
      members: members.map(({ peer, serves }, at) => ({ peer, serves, api: (gateways[at] as Gateway).address })),
      link,
      reset,
      close,
      [Symbol.asyncDispose]: close,
    }
  } catch (error) {
    await close()
    throw error
  }
}

/** Adds each peer to `members` as it starts, so that the caller can close the peers if a later one fails. */
async function startPeers({ peers = 1, data, strict }: DevOptions, plan: Plan, members: Member[]): Promise<void> {
  const mesh = await secretFor(data, peers)
  const addresses: string[] = []
  for (let at = 0; at < peers; at++) {
    const name = `peer-${at + 1}`
    const place = { data: data === undefined ? null : join(data, name), join: [...addresses], discover: false }
    const peer = await createPeer({ ...place, name, mesh, strict, expectPeers: peers })
    members.push(new Member(peer, plan, at))
    addresses.push(...(await peer.status()).addresses)
  }
  const end = systemClock.now() + limits.devMeetMs
  for (const { peer } of members)
    while ((await peer.friends()).length < peers - 1) {
      if (systemClock.now() > end)
        throw new GrapevineError('ListenFailed', 'the peers cannot reach each other on loopback', { addresses })
      await sleep(systemClock, 10)
    }
}

/** A secret of its own keeps the cluster apart from all other peers. */
async function secretFor(data: string | undefined, peers: number): Promise<string> {
  const fresh = Buffer.from(systemRandom.bytes(24)).toString('hex')
  if (data === undefined) return fresh
  await mkdir(data, { recursive: true })
  const names = (await readdir(data)).filter((name) => !name.startsWith('.') && name !== 'lost+found')
  if (names.length > 0 && !names.includes('secret'))
    throw invalidOption('data', `is ${data}, which has other files: give an empty directory`)
  const before = names.filter((name) => /^peer-\d+$/.test(name)).length
  if (before > peers) throw invalidOption('peers', `must be at least ${before}, because ${data} has as many peers`)
  const file = join(data, 'secret')
  await writeFile(file, fresh, { flag: 'wx', mode: 0o600, flush: true }).catch(expecting('EEXIST'))
  return readFile(file, 'utf8')
}
