/** Moves from a system with Kafka's protocol to three peers and back, while applications run and the command is killed. */
import { setTimeout as sleep } from 'node:timers/promises'
import * as assert from 'uvu/assert'
import { type Cluster, clusterOf } from '../../client/kafka/cluster.ts'
import { linesOf, ok } from '../../helper/process.ts'
import type { TestTools } from '../../helper/suite.ts'
import { until } from '../../helper/until.ts'
import { Apps, publish, type Seen, seal } from './kafka-apps.ts'

export interface Trip {
  /** The other system's address for applications. */
  readonly bootstrap: string
  /** The URL and the further options with which the command reaches the other system. */
  readonly reach: readonly string[]
  /** The records in `orders` for each direction. */
  readonly count: number
  readonly kills: number
  readonly pauseMs: number
  /** Whether the other system compacts within seconds. */
  readonly compacts: boolean
}

const forever = { 'retention.ms': '-1' }
const compacted = { 'cleanup.policy': 'compact', 'segment.ms': '500', 'min.cleanable.dirty.ratio': '0.01' }
const exact = ['orders', 'ledger', 'trimmed', 'late']

class Command {
  readonly #cluster: Cluster
  readonly #args: readonly string[]
  #runs = 0

  constructor(cluster: Cluster, direction: string, reach: readonly string[]) {
    this.#cluster = cluster
    this.#args = ['migrate', direction, ...reach]
  }

  /** Each run goes through the next peer. */
  get #peer() {
    return this.#cluster.peers[this.#runs++ % 3]
  }

  run(...more: string[]) {
    return this.#peer.run([...this.#args, ...more])
  }

  start(...more: string[]) {
    const running = this.#peer.start([...this.#args, '--json', ...more])
    let hasEnded = false
    running.ended.then(() => {
      hasEnded = true
    })
    const reports = () => linesOf(running.output()).map((line) => JSON.parse(line))
    const reaches = async (isMeant: (report) => boolean, what: string) => {
      await until(() => hasEnded || reports().some(isMeant), 120_000).catch(() => undefined)
      assert.ok(reports().some(isMeant), `${what}: ${running.errors()} ${JSON.stringify(reports().at(-1))}`)
    }
    return { ...running, reaches }
  }

  /** Kills the command while it copies. `publishing` keeps it busy until then. */
  async killOften(kills: number): Promise<void> {
    for (let kill = 0; kill < kills; kill++) {
      const running = this.start()
      await running.reaches(({ copied }) => copied > 0, 'the command copies')
      await sleep(130 * kill)
      await running.kill()
    }
  }

  async differences(): Promise<string[]> {
    const { code, stdout, stderr } = await this.run('--verify', '--json')
    assert.ok(stdout.length > 0, stderr)
    const { differences } = JSON.parse(stdout.toString())
    assert.is(code, differences.length === 0 ? 0 : 1)
    return differences.map(({ name, what }) => `${name}: ${what}`)
  }
}

/** Publishes `count` records, and more until `work` has ended. */
async function whilePublishing(apps: Apps, phase: string, trip: Trip, work: () => Promise<void>): Promise<void> {
  let isWorking = true
  const keepPublishing = async () => {
    await publish(apps, phase, trip.count, trip.pauseMs)
    for (let extra = 0; isWorking; extra++) await publish(apps, `${phase}${extra}`, 50, 50)
  }
  const working = work().finally(() => {
    isWorking = false
  })
  await Promise.all([keepPublishing(), working])
}

const placed = (seen: readonly Seen[]) =>
  seen.map(({ partition, offset, content }) => `${partition} ${offset} ${content}`)
const unplaced = (seen: readonly Seen[]) => seen.map(({ partition, content }) => `${partition} ${content}`)

/** Unlike `assert.equal`, needs no time to show the difference of long lists. */
function assertSame(found: readonly string[], expected: readonly string[], what: string): void {
  const at = expected.findIndex((line, index) => line !== found[index])
  assert.is(found[at], expected[at], `${what}, record ${at}`)
  assert.is(found.length, expected.length, what)
}

/** The two ends compact at different times, so only their tables are equal. */
function tableOf(seen: readonly Seen[]): string[] {
  const rows = new Map(seen.map(({ content }) => JSON.parse(content).slice(1, 3)))
  return [...rows].flatMap(([key, value]) => (value === null ? [] : `${key}=${value}`)).sort()
}

export async function roundTrip(tools: TestTools, trip: Trip): Promise<void> {
  const cluster = await clusterOf(tools)
  const [kafka, grapevine] = [new Apps(tools, trip.bootstrap), new Apps(tools, cluster.bootstrap)]
  await moveIn(trip, cluster, kafka, grapevine)
  await moveBack(trip, cluster, kafka, grapevine)
}

async function moveIn(trip: Trip, cluster: Cluster, kafka: Apps, grapevine: Apps): Promise<void> {
  const command = new Command(cluster, '--from', trip.reach)
  await kafka.create('orders', 3, { ...forever, 'max.message.bytes': '500000' })
  await kafka.create('table', 1, compacted)
  for (const topic of ['ledger', 'trimmed']) await kafka.create(topic, 2, forever)
  const producer = await kafka.producer()
  const ten = Array.from({ length: 10 }, (_, at) => ({ partition: 0, value: `${at}` }))
  await producer.send({ topic: 'trimmed', messages: ten })
  await kafka.admin.deleteTopicRecords({ topic: 'trimmed', partitions: [{ partition: 0, offset: '4' }] })
  await publish(kafka, 'early', 1_000, trip.compacts ? 300 : 0)
  if (trip.compacts) {
    const isCompacted = async (round: string) => {
      await seal(kafka, round, ['table'])
      const seen = await kafka.readTo(round, 'table')
      return seen.length < seen.at(-1).offset
    }
    await until(() => isCompacted(`round ${Date.now()}`), 120_000, 'Kafka has compacted the table')
  }
  const { stdout } = await ok(command.run('--dry-run'))
  assert.match(stdout.toString(), /^create +topic orders/m)
  assert.match(stdout.toString(), /^copy +trimmed +6 messages/m)
  assert.equal(await grapevine.admin.listTopics(), [])

  const billing = await kafka.consume('billing', 'orders', trip.count / 2)
  await whilePublishing(kafka, 'in', trip, () => command.killOften(trip.kills))
  const last = command.start('--until-safe')
  const has = (text: string) => (report) => report.obstacles?.some((obstacle) => obstacle.includes(text))
  await last.reaches(has('still consume from Kafka: billing'), 'an active group is an obstacle')
  const open = await (await kafka.producer('open')).transaction()
  await open.send({ topic: 'ledger', messages: [{ partition: 1, value: 'abort at last' }] })
  await last.reaches(has('open transactions in ledger/1'), 'an open transaction is an obstacle')
  // The running command uses another peer.
  await cluster.peers[(trip.kills + 2) % 3].kill()
  await kafka.create('late', 1, forever)
  await kafka.admin.createPartitions({ topicPartitions: [{ topic: 'trimmed', count: 3 }] })
  await kafka.led('trimmed', 3)
  await seal(kafka, 'moved in', [...exact, 'table'])
  await cluster.restart((trip.kills + 2) % 3)
  await until(() => billing.seen.length === trip.count / 2, 60_000, 'billing has read its half')
  await billing.stop()
  await open.abort()
  await ok(last.ended)
  assert.equal(await command.differences(), [])

  for (const topic of exact) {
    const records = await kafka.readTo('moved in', topic)
    assertSame(placed(await grapevine.readTo('moved in', topic)), placed(records), topic)
    assert.equal(await grapevine.bounds(topic), await kafka.bounds(topic))
    assert.not(records.some(({ content }) => content.includes('abort')))
    if (topic !== 'orders') continue
    assert.ok(records.length > trip.count)
    const rest = await grapevine.readTo('moved in', topic, 'billing')
    assertSame(placed([...billing.seen, ...rest]).sort(), placed(records).sort(), 'billing continues')
  }
  assert.equal(tableOf(await grapevine.readTo('moved in', 'table')), tableOf(await kafka.readTo('moved in', 'table')))

  await (await grapevine.producer()).send({ topic: 'late', messages: [{ value: 'planted' }] })
  const differences = (await command.differences()).join('\n')
  assert.match(differences, 'late/0: only Grapevine has 1 record, the first at its offset 1')
  // `readTo` has deleted the group.
  assert.match(differences, /group billing: Grapevine has no offset instead of \d+ for orders/)
  const refused = await command.run('--until-safe')
  assert.is(refused.code, 1)
  assert.match(refused.stderr, 'late/0 cannot be copied: another client has written to it in Grapevine')
}

async function moveBack(trip: Trip, cluster: Cluster, kafka: Apps, grapevine: Apps): Promise<void> {
  const command = new Command(cluster, '--to', trip.reach)
  const entries = (await grapevine.readTo('moved in', 'ledger')).length
  // The group stops among the new records, whose offsets the aborted transactions move.
  const audit = await grapevine.consume('audit', 'ledger', entries + 10)
  await until(() => audit.seen.length === entries, 60_000, 'audit has read the old entries')
  await grapevine.create('fresh', 2, forever)
  await whilePublishing(grapevine, 'back', trip, () => command.killOften(trip.kills))
  await audit.stop()
  const topics = [...exact, 'fresh']
  await seal(grapevine, 'moved back', [...topics, 'table'])
  await ok(command.run('--until-safe'))
  assert.equal(await command.differences(), [])

  for (const topic of topics) {
    const records = await grapevine.readTo('moved back', topic)
    assertSame(unplaced(await kafka.readTo('moved back', topic)), unplaced(records), topic)
    if (topic === 'orders') assert.ok(records.length > 2 * trip.count)
    if (topic !== 'ledger') continue
    assert.not.equal(await kafka.bounds(topic), await grapevine.bounds(topic))
    const rest = await kafka.readTo('moved back', topic, 'audit')
    assertSame(unplaced([...audit.seen, ...rest]).sort(), unplaced(records).sort(), 'audit continues')
  }
  const table = tableOf(await grapevine.readTo('moved back', 'table'))
  assert.equal(tableOf(await kafka.readTo('moved back', 'table')), table)

  await (await kafka.producer()).send({ topic: 'fresh', messages: [{ partition: 1, value: 'planted' }] })
  await kafka.admin.deleteTopicRecords({ topic: 'trimmed', partitions: [{ partition: 0, offset: '6' }] })
  const differences = (await command.differences()).join('\n')
  assert.match(differences, 'fresh/1: only Kafka has 1 record')
  assert.match(differences, 'trimmed/0: Kafka lacks 2 records, the first at offset 4')
  assert.match((await command.run('--until-safe')).stderr, 'fresh/1 cannot be copied: another client has written')
}
