/** Backups of processes under load: one peer returns to its mesh, and whole meshes are restored from nothing. */
import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { isDeepStrictEqual } from 'node:util'
import * as assert from 'uvu/assert'
import type { Peer } from '../../node/index.ts'
import { Neighbourhood, ok, type PeerProcess } from '../helper/process.ts'
import { suite } from '../helper/suite.ts'
import { until } from '../helper/until.ts'

const test = suite('process')
const patienceMs = 90_000
const upTo = (count: number) => [...Array(count).keys()]
const sorted = (numbers: number[]) => numbers.sort((a, b) => a - b)

/** Each round publishes, appends and sends its number, and acknowledges one job of another queue. */
class Load {
  /** All rounds below this are confirmed by all three peers. */
  rounds = 0
  #isStopped = false
  readonly #running: Promise<void>

  constructor(peer: Peer) {
    this.#running = this.#run(peer)
    this.#running.catch(() => undefined)
  }

  async pass(rounds: number): Promise<void> {
    const end = this.rounds + rounds
    await Promise.race([this.#running, until(() => this.rounds >= end, patienceMs, 'the load goes on')])
  }

  stop(): Promise<void> {
    this.#isStopped = true
    return this.#running
  }

  async #run(peer: Peer): Promise<void> {
    const confirm = 2
    while (!this.#isStopped) {
      const round = this.rounds
      await Promise.all([
        peer.topic('orders').publish(round, { confirm }),
        peer.topic('prices').publish(round, { key: `item-${round % 5}`, confirm }),
        peer.queue('waiting').send(round, { confirm }),
        peer.queue('worked').send(round, { confirm }),
        peer.log('events').append(round),
      ])
      const [job] = await peer.queue('worked').receive({ waitMs: patienceMs })
      await job?.ack()
      this.rounds++
      await sleep(20)
    }
  }
}

async function prepare(peer: Peer): Promise<void> {
  await peer.topic('prices').configure({ compact: true })
  await peer.topic('orders').configure({ retention: { maxAgeMs: 86_400_000 } })
  await peer.queue('waiting', { visibilityMs: 77_000, maxReceives: 9 }).stats()
  for (const name of ['shop', 'old-exchange']) await peer.exchange(name, { type: 'topic' })
  for (const route of ['eu.*', 'old.*']) await peer.queue('waiting').bind('shop', { route })
  for (const name of ['events', 'old-log']) await peer.log(name).create()
  await peer.log('old-log').append('old')
  await peer.queue('plain').send('kept')
  await peer.topic('old-topic').publish('old', { confirm: 2 })
  await peer.queue('old-queue').send('old', { confirm: 2 })
}

async function deleteTheOld(peer: Peer): Promise<void> {
  await peer.topic('old-topic').delete()
  await peer.queue('old-queue').delete()
  await peer.log('old-log').delete()
  await (await peer.exchange('old-exchange')).delete()
  await peer.queue('waiting').unbind('shop', { route: 'old.*' })
  await peer.topic('orders').configure({ retention: { maxAgeMs: 172_800_000 } })
}

async function settingsOf(peer: Peer) {
  return {
    topics: (await peer.topics()).map(({ name }) => name).filter((name) => !name.endsWith('.dead')),
    queues: (await peer.queues()).map(({ name }) => name).filter((name) => !name.endsWith('.dead')),
    logs: await peer.logs(),
    exchanges: await peer.exchanges(),
    orders: await peer.topic('orders').settings(),
    prices: await peer.topic('prices').settings(),
    waiting: (await peer.queue('waiting').stats()).settings,
  }
}

async function first(records: AsyncIterable<{ value: unknown }>, count: number): Promise<number[]> {
  const values: number[] = []
  for await (const { value } of records) if (values.push(value as number) === count) break
  return values
}

/** The peer has these settings, and the first `rounds` rounds once and in order. */
async function assertHas(peer: PeerProcess, settings: unknown, rounds: number): Promise<void> {
  const { client, name } = peer
  const hasSettings = async () => isDeepStrictEqual(await settingsOf(client), settings)
  await until(hasSettings, patienceMs).catch(async () => assert.equal(await settingsOf(client), settings, name))
  assert.equal(await first(client.topic('orders').subscribe({ from: 'earliest' }), rounds), upTo(rounds), name)
  assert.equal(await first(client.log('events').read({ from: 'earliest' }), rounds), upTo(rounds), name)
  await using prices = await client.topic<number>('prices').table()
  const isCurrent = () => prices.size === 5 && [...prices.values()].every((round) => round >= rounds - 5)
  await until(isCurrent, patienceMs, `the prices of ${name}`)
  const hasJobs = async () => {
    const [waiting, worked] = [await client.queue('waiting').stats(), await client.queue('worked').stats()]
    // The backup may have come in the middle of a round, and before the last acknowledgement had reached its peer.
    return waiting.ready >= rounds && worked.ready + worked.inFlight <= 2
  }
  await until(hasJobs, patienceMs, `the queues of ${name}`)
  const grave = (await peer.status()).troubles.filter(({ type }) => type !== 'refused')
  assert.equal(grave, [], name)
}

async function assertWorks(peers: readonly PeerProcess[], rounds: number): Promise<void> {
  for (const { client, name } of peers) {
    await client.topic('orders').publish(name, { confirm: peers.length - 1, timeoutMs: patienceMs })
    assert.ok((await client.log('events').append(name, { timeoutMs: patienceMs })).offset >= rounds)
  }
  const { client } = peers.at(-1) as PeerProcess
  await client.log('new-log').create()
  const jobs = new Set<number>()
  for await (const job of client.queue<number>('waiting').consume()) {
    await job.ack()
    if (job.value < rounds && jobs.add(job.value).size === rounds) break
  }
  assert.equal(sorted([...jobs]), upTo(rounds))
}

test(
  'backups under load bring back one peer, the whole mesh, and a mesh from one archive',
  async (tools) => {
    const here = new Neighbourhood(tools)
    const fileOf = (name: string) => join(here.root, `${name}.tgz`)
    const start = async (names: string[]) => {
      const peers = await Promise.all(names.map((name) => here.up(name, ['--name', name])))
      for (const peer of peers) await until(async () => (await peer.status()).friends >= 2, patienceMs, 'friends')
      return peers as [PeerProcess, PeerProcess, PeerProcess]
    }
    const lose = async (peers: PeerProcess[]) => {
      await Promise.all(peers.map((peer) => peer.kill()))
      for (const { data } of peers) rmSync(data, { recursive: true })
    }
    const restore = (name: string) => ok(here.run(['restore', fileOf(name), '--data', here.folderOf(name)]))

    const [a, b, c] = await start(['a', 'b', 'c'])
    await prepare(a.client)
    const load = new Load(a.client)
    const backUp = async (peer: PeerProcess) => {
      await load.pass(20)
      const { rounds } = load
      await ok(peer.run(['backup', fileOf(peer.name)]))
      return rounds
    }
    await backUp(c)
    await deleteTheOld(b.client)
    await backUp(b)
    const backedUp = await backUp(a)
    await load.pass(20)
    await load.stop()
    const settings = await settingsOf(a.client)
    assert.equal(
      [settings.topics, settings.queues],
      [
        ['orders', 'prices'],
        ['plain', 'waiting', 'worked'],
      ],
    )

    // The archive of c is from before the deletions.
    await lose([c])
    await restore('c')
    const [back] = await start(['c'])
    assert.is(back.id, c.id)
    for (const peer of [back, a, b]) await assertHas(peer, settings, load.rounds)
    const votes = async () => (await b.client.log('events').status()).state[0]?.voters.filter(({ isThere }) => isThere)
    await until(async () => (await votes())?.length === 3, 2 * patienceMs, 'the restored peer votes again')
    const decidesNames = async () => !(await back.client.shortfalls()).some(({ kind }) => kind === 'council')
    await until(decidesNames, patienceMs, 'the restored peer decides names again')
    await lose([a])
    await assertWorks([b, back], load.rounds)

    await lose([b, back])
    await Promise.all(['a', 'b', 'c'].map(restore))
    const all = await start(['a', 'b', 'c'])
    // Asked is the peer with the oldest copy.
    await ok(all[2].run(['log', 'recover', '--yes']))
    for (const peer of all) await assertHas(peer, settings, backedUp)
    await assertWorks(all, backedUp)
    assert.is((await all[1].client.queue('plain').receive({ waitMs: patienceMs }))[0]?.value, 'kept')

    await lose(all)
    await restore('a')
    const rebuilt = await start(['a', 'd', 'e'])
    await ok(rebuilt[0].run(['log', 'recover', '--yes']))
    for (const name of ['b', 'c']) await ok(rebuilt[0].run(['peer', 'delete', name, '--force']))
    for (const peer of rebuilt) await assertHas(peer, settings, backedUp)
    await assertWorks(rebuilt, backedUp)
  },
  { deadlineMs: 290_000 },
)

test.run()
