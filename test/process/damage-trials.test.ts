/**
 * Damages each kind of file in the data directory of one peer of three. The peer must recover, or name the file and a
 * remedy that works, and must then serve everything that was confirmed. `GRAPEVINE_TRIALS=3,7` selects trials.
 */
import { existsSync, globSync, readFileSync, rmSync, statSync, truncateSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import * as assert from 'uvu/assert'
import type { Peer } from '../../node/index.ts'
import { Rng } from '../../sim/world/random.ts'
import { addressesOf, peerOf } from '../helper/mesh.ts'
import { Neighbourhood, type PeerProcess } from '../helper/process.ts'
import { suite } from '../helper/suite.ts'
import { until } from '../helper/until.ts'

const test = suite('process')
const mesh = 'the secret of the trials'
const patienceMs = 120_000
/** A name that is too long for a directory, so that the topic has the file `name`. */
const longName = 'N'.repeat(130)

const kinds = {
  format: 'format',
  key: 'key',
  token: 'token',
  secret: 'mesh',
  address: 'peer.json',
  mark: 'state-mark',
  'state log': 'state/*.log',
  'state table': 'state/*.ldb',
  manifest: 'state/MANIFEST-*',
  current: 'state/CURRENT',
  'secret hash': 'state/mesh-hash',
  'sync marks': 'state/synced',
  reserve: 'state/reserve',
  journal: 'journal/*',
  'topic segment': 'topics/news/*.seg',
  'log segment': 'topics/=0logs.*/*.seg',
  index: 'topics/*/*.idx',
  'topic name': 'topics/=2*/name',
  'all of state/': 'state',
}
const harms = ['flip', 'cut', 'delete'] as const
const trials = harms.flatMap((harm) => Object.keys(kinds).map((kind) => ({ kind, harm })))
/** The journal has the only local copy of the newest appends, of all logs and queues. */
const journalTrials = Array.from({ length: 20 }, () => harms.map((harm) => ({ kind: 'journal', harm }))).flat()

function damage(path: string, harm: (typeof harms)[number], random: Rng): void {
  if (harm === 'delete') rmSync(path, { recursive: true })
  else if (statSync(path).isDirectory()) for (const each of filesIn(path, '*')) damage(each, harm, random)
  else {
    const bytes = readFileSync(path)
    // Preallocated zeros follow the data of a growing file.
    const at = random.int(0, Math.max(0, bytes.findLastIndex(Boolean)))
    bytes[at] ^= 1 << random.int(0, 7)
    if (harm === 'cut') truncateSync(path, at)
    else writeFileSync(path, bytes)
  }
}

function filesIn(folder: string, pattern: string): string[] {
  const paths = globSync(join(folder, pattern)).sort()
  return paths.filter((path) => (pattern === 'state' ? true : statSync(path).isFile() && statSync(path).size > 0))
}

async function take(records: AsyncIterable<{ value: unknown }>, count: number): Promise<unknown[]> {
  const values: unknown[] = []
  for await (const { value } of records) if (values.push(value) === count) break
  return values
}

class Cluster {
  readonly #here: Neighbourhood
  readonly #others: Peer[]
  #victim: PeerProcess
  #rounds = 0

  constructor(here: Neighbourhood, others: Peer[]) {
    this.#here = here
    this.#others = others
  }

  get folder(): string {
    return this.#here.folderOf('victim')
  }

  async #up(...more: string[]): Promise<PeerProcess> {
    const join = (await Promise.all(this.#others.map(addressesOf))).flatMap(([address]) => ['--join', address])
    const args = ['--no-discovery', '--expect-peers', '3', ...join, ...more]
    return this.#here.up('victim', args, { env: { GRAPEVINE_MESH: mesh } })
  }

  async begin(): Promise<void> {
    this.#victim = await this.#up()
    const [first] = this.#others
    await first.log('events').create()
    await first.exchange('orders', { type: 'fanout' })
    await first.queue('jobs').bind('orders')
    await first.users.add('ann')
    await first.topic(longName).publish('long', { confirm: 2 })
    await first.topic('large').configure({ retention: { maxBytes: 8 * 2 ** 20 } })
    // A start moves the state's log into a table, and a finished segment gets an index.
    for (let at = 0; at < 8; at++)
      await first.topic('large', { codec: 'bytes' }).publish(new Rng(`${at}`).bytes(400_000), { confirm: 2 })
    await this.#victim.stop()
    this.#victim = await this.#up()
    await this.#settled()
  }

  /** Resolves with the remedy that was needed, if any. */
  async trial({ kind, harm }: (typeof trials)[number], random: Rng): Promise<string> {
    const { id, client } = this.#victim
    const round = this.#rounds++
    await client.log('events').append(round)
    await client.topic('news').publish(round)
    await (await client.exchange('orders')).publish(round)
    // Topics use the journal only if many write at once.
    for (let tries = 0; kind === 'journal' && (tries === 0 || filesIn(this.folder, kinds[kind]).length === 0); tries++)
      await Promise.all(Array.from({ length: 40 }, (_, at) => client.topic(`busy-${at}`).publish(tries)))
    await this.#victim.kill()
    const files = filesIn(this.folder, kinds[kind])
    assert.ok(files.length > 0, `there is no ${kind}`)
    damage(random.pick(files), harm, random)
    const remedy = await this.#start(id)
    await this.#settled()
    await this.#check(round)
    return remedy
  }

  /** Follows docs/operate/troubleshooting.md. */
  async #start(id: string, hasAborted = false): Promise<string> {
    const started = await this.#up().catch((error: Error) => error)
    if (started instanceof Error && !hasAborted && /SIGABRT.*leveldb.*Assertion/.test(started.message))
      return `started again; ${await this.#start(id, true)}`
    if (started instanceof Error) {
      const [, path] = /([^\s"]+) is damaged[.:] [Dd]elete that file/.exec(started.message) ?? []
      assert.ok(path && existsSync(path), started.message)
      rmSync(path)
      return `deleted the file; ${await this.#start(id, hasAborted)}`
    }
    this.#victim = started
    if (started.id === id) return 'started'
    assert.ok((await started.status()).troubles.some(({ type }) => type === 'identity-new'))
    await this.#others[0].removePeer(id, { force: true, timeoutMs: patienceMs })
    return 'removed the old id'
  }

  async #settled(): Promise<void> {
    const { client, id } = this.#victim
    const isRecovered = async () => !(await client.status()).troubles.some(({ type }) => type === 'state-damaged')
    await until(isRecovered, patienceMs, 'the state is recovered')
    const isWhole = async (peer: Peer) => (await peer.shortfalls()).length === 0
    await until(async () => (await isWhole(this.#others[0])) && isWhole(client), patienceMs, 'no replica is missing')
    const votes = async () =>
      (await client.log('events').status()).state[0].voters.some(({ peer, isThere }) => peer === id && isThere)
    await until(votes, patienceMs, 'the peer votes')
  }

  async #check(round: number): Promise<void> {
    const { client } = this.#victim
    const all = Array.from({ length: round + 1 }, (_, at) => at)
    assert.equal(await take(client.log('events').read({ from: 'earliest' }), all.length), all)
    const news = (await take(client.topic('news').subscribe({ from: 'earliest' }), all.length)) as number[]
    assert.equal(
      news.sort((a, b) => a - b),
      all,
    )
    assert.equal(await take(client.topic(longName).subscribe({ from: 'earliest' }), 1), ['long'])
    assert.equal(
      (await client.users.list()).map(({ name }) => name),
      ['ann'],
    )
    const [message] = await client.queue('jobs').receive({ waitMs: 20_000 })
    assert.is(message?.value, round)
    await message.ack()
  }
}

for (const [files, list] of Object.entries({ files: trials, journals: journalTrials }))
  test.release(
    `${list.length} trials of flipped, cut and deleted ${files} lose nothing that was confirmed`,
    async (tools) => {
      const { use, dir } = tools
      const first = await peerOf(use, { data: dir(), mesh, expectPeers: 3 })
      const second = await peerOf(use, { data: dir(), mesh, expectPeers: 3, join: await addressesOf(first) })
      const cluster = new Cluster(new Neighbourhood(tools), [first, second])
      await cluster.begin()
      const only = process.env.GRAPEVINE_TRIALS?.split(',').map(Number)
      for (const [seed, trial] of list.entries()) {
        if (only?.includes(seed) === false) continue
        const name = `trial ${seed} (${trial.harm} ${trial.kind})`
        const remedy = await cluster.trial(trial, new Rng(`trial ${seed}`)).catch((error) => {
          throw new Error(`${name}: ${error.message}`, { cause: error })
        })
        if (only !== undefined) console.log(`${name}: ${remedy}`)
      }
    },
    { deadlineMs: 3_000_000 },
  )

test.run()
