/** Reads and creates the definitions of an end, through RabbitMQ's management API or the peer's own API. */
import { request as httpRequest, type IncomingMessage } from 'node:http'
import { request as httpsRequest } from 'node:https'
import { text } from 'node:stream/consumers'
import { z } from 'zod'
import { exportDefinitions } from '../../../node/amqp.ts'
import { applyDefinitions, type Peer } from '../../../node/index.ts'
import { parseExactly } from '../../input/document.ts'
import { refusal } from '../ends.ts'
import type { End, Plan } from '../migration.ts'
import { loginAdviceOf, tlsProblemOf } from '../remedy.ts'
import { type Comparison, type Definitions, definitionsIn, labelOf } from './definitions.ts'

export interface Catalog {
  read(): Promise<Definitions>
  /** Returns what `create` would leave out. */
  check(source: Definitions, comparison: Comparison): Promise<Plan['skips']>
  create(source: Definitions, comparison: Comparison): Promise<void>
  /** The number of messages that are in a queue, but not ready, by the queue's label. */
  unready(): Promise<Map<string, number>>
}

const patienceMs = 120_000

export function peerCatalog(peer: Peer, vhost: string | undefined): Catalog {
  return {
    read: async () => definitionsIn(await exportDefinitions({ peer }), vhost),
    async check(definitions) {
      const { imported } = await applyDefinitions({ peer, definitions, dryRun: true })
      return (imported?.skipped ?? []).map((each) => ({ what: `${each.what} ${labelOf(each)}`, why: each.reason }))
    },
    create: async (definitions) => void (await applyDefinitions({ peer, definitions })),
    async unready() {
      const { queues } = await peer.inventory()
      const entries = queues.map(({ namespace, name, inFlight = 0, delayed = 0 }) => {
        return [labelOf({ vhost: namespace, name }), inFlight + delayed] as const
      })
      return new Map(entries)
    },
  }
}

const counts = z.array(z.object({ vhost: z.string(), name: z.string(), messages_unacknowledged: z.number().catch(0) }))

export function rabbitCatalog(end: End, vhost: string | undefined): Catalog {
  const base = managementUrlOf(end)
  const part = vhost === undefined ? '' : `/${encodeURIComponent(vhost)}`
  const call = (path: string, body?: object) => ask(end, new URL(path, base), body)
  const isForeign = ({ list, entry }: Comparison['missing'][number]) =>
    list === 'users' && !/_(sha256|sha512|md5)$/.test(String(entry.hashing_algorithm))
  return {
    read: async () => definitionsIn(await call(`api/definitions${part}`), vhost),
    check: async (_, { missing }) =>
      missing.filter(isForeign).map(({ name }) => {
        return { what: `user ${name}`, why: 'it gets no password, because RabbitMQ cannot read its hash' }
      }),
    async create(_, { missing }) {
      const withoutPassword = { password_hash: '', hashing_algorithm: 'rabbit_password_hashing_sha256' }
      const lists = Map.groupBy(missing, ({ list }) => list)
      const entries = [...lists].map(([list, all]) => [
        list,
        all.map((each) => (isForeign(each) ? { ...each.entry, ...withoutPassword } : each.entry)),
      ])
      await call(`api/definitions${part}`, Object.fromEntries(entries))
    },
    async unready() {
      const queues = counts.parse(await call(`api/queues${part}?columns=vhost,name,messages_unacknowledged`))
      return new Map(queues.map((each) => [labelOf(each), each.messages_unacknowledged]))
    },
  }
}

function managementUrlOf({ scheme, hosts, query }: End): URL {
  const { hostname } = new URL(`http://${hosts[0]}`)
  const usual = scheme === 'amqps' ? `https://${hostname}:15671` : `http://${hostname}:15672`
  const url = URL.parse((query.get('management') ?? usual).replace(/\/*$/, '/'))
  if (url?.protocol === 'http:' || url?.protocol === 'https:') return url
  throw refusal('management', `?management= takes a URL, such as ${usual}`)
}

async function ask(end: End, url: URL, body?: object): Promise<unknown> {
  const { name, user = 'guest', password = 'guest', tls } = end
  const place = `${name}'s management API at ${url.origin}`
  const request = url.protocol === 'https:' ? httpsRequest : httpRequest
  const options = {
    ...tls,
    method: body === undefined ? 'GET' : 'POST',
    auth: `${user}:${password}`,
    headers: { 'content-type': 'application/json' },
    signal: AbortSignal.timeout(patienceMs),
  }
  const response = await new Promise<IncomingMessage>((resolve, reject) => {
    request(url, options, resolve).on('error', reject).end(JSON.stringify(body))
  }).catch((error: NodeJS.ErrnoException) => {
    const advice = 'enable the plugin rabbitmq_management, or add ?management=URL to the address'
    throw new Error(`cannot reach ${place}: ${tlsProblemOf(end, error) ?? `${error.message || error.code}: ${advice}`}`)
  })
  const answer = await text(response)
  const { statusCode = 0 } = response
  if (statusCode === 401 || statusCode === 403)
    throw new Error(`${place} refuses ${user}, who must be an administrator: ${loginAdviceOf(end)}`)
  if (answer.includes('"vhost_not_found"') && statusCode >= 300)
    throw new Error(
      `${name} has no vhost ${decodeURIComponent(end.path)}: correct the path of the URL, or leave it out`,
    )
  if (statusCode >= 300) throw new Error(`${place} answers ${url.pathname} with ${statusCode}: ${answer.slice(0, 500)}`)
  // Long numbers become strings, as in `exchange import`.
  return body === undefined ? parseExactly(answer, (field) => !field.startsWith('x-')) : undefined
}
