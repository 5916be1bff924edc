/** Three peer processes that serve Pulsar's protocol and its admin API on loopback. */
import * as assert from 'uvu/assert'
import { Neighbourhood, type PeerProcess } from '../../helper/process.ts'
import type { TestTools } from '../../helper/suite.ts'
import { until } from '../../helper/until.ts'

export interface Cluster {
  readonly peers: PeerProcess[]
  /** The service URL of each peer. */
  readonly urls: string[]
  /** The URL of each peer's admin API. */
  readonly adminUrls: string[]
}

const size = 3

/** `options` are further options of `grapevine up`. */
export async function clusterOf(tools: Pick<TestTools, 'use' | 'dir'>, options: string[] = []): Promise<Cluster> {
  const here = new Neighbourhood(tools)
  const peers: PeerProcess[] = []
  const up = (at: number) =>
    here.up(`peer${at}`, [
      ...['--no-discovery', '--listen', '/ip4/127.0.0.1/tcp/0', '--expect-peers', String(size)],
      ...peers.flatMap(({ addresses: [address = ''] }) => ['--join', address]),
      ...['--serve', 'pulsar=127.0.0.1:0,pulsar-admin=127.0.0.1:0', ...options],
    ])
  peers.push(await up(0))
  peers.push(...(await Promise.all([up(1), up(2)])))
  const knowEachOther = async () =>
    (await Promise.all(peers.map((peer) => peer.status()))).every(({ peersKnown }) => peersKnown >= size - 1)
  await until(knowEachOther, 30_000, 'the peers know each other')
  const served = peers.map(({ events: [ready] }) => (ready as unknown as { serves: Record<string, string> }).serves)
  return { peers, urls: served.map((each) => each.pulsar), adminUrls: served.map((each) => each['pulsar-admin']) }
}

/** Creates the namespace `public/once`, whose topics deduplicate. */
export async function createDeduplicating({ adminUrls }: Pick<Cluster, 'adminUrls'>): Promise<void> {
  const path = '/admin/v2/namespaces/public/once'
  const headers = { 'content-type': 'application/json' }
  assert.is((await fetch(adminUrls[0] + path, { method: 'PUT' })).status, 204)
  assert.is(
    (await fetch(`${adminUrls[0]}${path}/deduplication`, { method: 'POST', headers, body: 'true' })).status,
    204,
  )
  for (const url of adminUrls) {
    const isKnown = async () => (await (await fetch(`${url}${path}/deduplication`)).text()) === 'true'
    await until(isKnown, 30_000, `${url} knows the policy`)
  }
}

/** Makes a topic refuse every value that is not a number in JSON. */
export async function requireNumbers({ peers }: Pick<Cluster, 'peers'>, topic: string): Promise<void> {
  const schemas = (peers[0] as PeerProcess).client.schemas()
  await schemas.register(`${topic}-value`, { format: 'json', schema: { type: 'number' } })
  await schemas.setRequired(topic, true)
  const isRequired = async ({ client }: PeerProcess) => (await client.schemas().list()).some((each) => each.isRequired)
  for (const peer of peers) await until(() => isRequired(peer), 30_000, `${peer.name} knows the schema`)
}
