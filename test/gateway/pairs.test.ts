/**
 * The table of protocol pairs. A message and the rules of a queue are the same whichever protocol declares, sends and
 * receives. The two sides of each pair use different peers. All cells share one cluster, because starting peers and
 * creating queues takes most of the time. `pair-rows.ts` has the protocols.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import * as assert from 'uvu/assert'
import type { Peer } from '../../node/index.ts'
import { acquainted, meshOf } from '../helper/mesh.ts'
import { suite, type TestTools } from '../helper/suite.ts'
import { until } from '../helper/until.ts'
import { pulsarSender, type Row, rowMakers, stored, type Taken } from './pair-rows.ts'
import { queueIn } from './sqs/endpoint.ts'

const test = suite('gateway')

type Protocol = keyof typeof rowMakers
type Rows = { [P in Protocol]: Awaited<ReturnType<(typeof rowMakers)[P]>> }
const protocols = Object.keys(rowMakers) as Protocol[]
/** `pulsar/messages.test.ts` has the pairs in which Pulsar receives, from Kafka and from the API. */
const senders = [...protocols, 'pulsar'] as const

interface Table {
  peers: Peer[]
  /** The clients that declare the queues, and the clients of other peers. */
  here: Rows
  there: Rows & { pulsar: Pick<Row, 'send'> }
}

async function tableOf(use: TestTools['use']): Promise<Table> {
  const peers = await meshOf(use, 3)
  await acquainted(peers)
  const rowsOn = async (peerOf: (at: number) => Peer) =>
    Object.fromEntries(
      await Promise.all(protocols.map(async (name, at) => [name, await rowMakers[name](use, peerOf(at))])),
    ) as Rows
  const [here, there] = [await rowsOn(() => peers[0]), await rowsOn((at) => peers[1 + (at % 2)])]
  return { peers, here, there: { ...there, pulsar: await pulsarSender(use, peers[1]) } }
}

/** Receives one message with a consumer of its own, and settles it. */
async function take(row: Row, queue: string, how: 'ack' | 'giveBack' | 'reject', selector?: string): Promise<Taken> {
  const reader = await row.read(queue, selector)
  const message = await until(() => reader.poll(), 30_000, `a message of ${queue}`)
  await message[how]?.()
  await reader.close?.()
  return message
}

async function assertEmpty(row: Row, queue: string, cell: string): Promise<void> {
  const reader = await row.read(queue)
  assert.is((await reader.poll())?.text, undefined, cell)
  await reader.close?.()
}

/** Waits until the rules of the queue have reached all peers. */
function spread({ peers }: Table, queue: string, rule: string): Promise<unknown> {
  const isKnown = ({ broker }) => broker.catalog.rulesOf(stored(queue))?.[rule] !== undefined
  return until(() => peers.every(isKnown), 10_000, `the rule ${rule} of ${queue}`)
}

function holds({ peers }: Table, queue: string, count: number, kind = 'records'): Promise<unknown> {
  const isSo = async () => (await peers[0].queue(stored(queue)).stats())[kind] === count
  return until(isSo, 30_000, `${count} ${kind} in ${queue}`)
}

/** Each protocol sends to the receiver, which gets the text and the property, and selects by the property. */
async function receiveFromAll(table: Table, receiver: Protocol): Promise<void> {
  const row: Row = table.here[receiver]
  const queue = await row.declare(`to-${receiver}`)
  for (const name of senders) {
    const sender: Pick<Row, 'send' | 'isTyped'> = table.there[name]
    if (row.selects) await sender.send(queue, 'small', 5)
    await sender.send(queue, `ünï ${name}`, 500)
    const { text, amount, key } = await take(row, queue, 'ack', row.selects ? 'amount > 100' : undefined)
    assert.equal([text, amount], [`ünï ${name}`, sender.isTyped && row.isTyped ? 500 : '500'], `${name} to ${receiver}`)
    assert.is(key, name === 'pulsar' ? `key of ${text}` : undefined, `the key from ${name} to ${receiver}`)
  }
  await holds(table, queue, row.selects ? senders.length : 0)
}

/** Each protocol sends to the declarer's queue, acknowledges one message, and turns others into dead letters. */
async function deadLetterByAll(table: Table, declarer: Protocol): Promise<void> {
  const row: Row = table.here[declarer]
  const dead = await row.declare(`dead-${declarer}`)
  const queue = await row.declare(`work-${declarer}`, { deadLetter: dead })
  for (const name of protocols) {
    const user: Row = table.there[name]
    const reader = user.readsOnlyItsOwn && name !== declarer ? row : user
    const cell = `${name} uses a queue of ${declarer}`
    for (const how of ['ack', 'giveBack', 'reject'] as const) {
      await user.send(queue, `${how} ${name}`, 1)
      const message = await take(reader, queue, how)
      assert.is(message.text, `${how} ${name}`, cell)
      // A protocol that cannot reject has simply left the message behind.
      if (message[how] === undefined) await message.giveBack()
      if (how !== 'ack') assert.is((await take(reader, dead, 'ack')).text, message.text, cell)
    }
  }
  await table.there.pulsar.send(queue, 'pulsar', 1)
  await take(row, queue, 'giveBack')
  const { text, key } = await take(row, dead, 'ack')
  assert.equal([text, key], ['pulsar', 'key of pulsar'], `pulsar uses a queue of ${declarer}`)
  for (const each of [queue, dead]) await holds(table, each, 0)
}

/** The messages of each protocol expire in the declarer's queue, and no protocol receives them afterwards. */
async function expireForAll(table: Table, declarer: Protocol): Promise<void> {
  const row: Row = table.here[declarer]
  const { expiresMsMin: expiresMs = 300 } = row
  const queue = await row.declare(`expiring-${declarer}`, { expiresMs })
  await spread(table, queue, 'expiresMs')
  await Promise.all(protocols.map((name) => table.there[name].send(queue, name, 1)))
  // Only the long retention leaves time to see that all messages have arrived. `receiveExpired` covers short times.
  const expiredAt = Date.now() + expiresMs
  if (row.expiresMsMin !== undefined) await holds(table, queue, protocols.length)
  await sleep(expiredAt + 100 - Date.now())
  const readers = protocols.filter((name) => name === declarer || !(table.there[name] as Row).readsOnlyItsOwn)
  await Promise.all(readers.map((name) => assertEmpty(table.there[name], queue, `${name} reads ${queue}`)))
}

/** The messages of each protocol expire into a dead-letter queue, where the receiver gets them. */
async function receiveExpired(table: Table, receiver: Protocol): Promise<void> {
  const row: Row = table.there[receiver]
  const dead = await row.declare(`expired-${receiver}`)
  const queue = await table.here.amqp091.declare(`short-${receiver}`, { deadLetter: dead, expiresMs: 200 })
  await spread(table, queue, 'expiresMs')
  await Promise.all(senders.map((name) => table.there[name].send(queue, name, 1)))
  const texts = []
  for (const _ of senders) texts.push((await take(row, dead, 'ack')).text)
  assert.equal(texts.sort(), senders.toSorted(), `the expired messages for ${receiver}`)
}

/** The delay of an SQS queue holds for each sender, and SQS reports the rules that the API has set. */
async function delayForAll(table: Table): Promise<void> {
  const { peers, here, there } = table
  await queueIn(here.sqs.endpoint, 'later', { DelaySeconds: '600' })
  await spread(table, 'later', 'delayMs')
  await Promise.all(senders.map((name) => there[name].send('later', name, 1)))
  await holds(table, 'later', senders.length, 'delayed')
  const readers = protocols.filter((name) => !(there[name] as Row).readsOnlyItsOwn)
  await Promise.all(readers.map((name) => assertEmpty(there[name], 'later', `${name} reads later`)))
  await peers[1].queue('later').configure({ delayMs: 1_000, expiresMs: 3_600_000 })
  await until(async () => (await here.sqs.attributesOf('later')).DelaySeconds === '1', 10_000, 'the new delay')
  assert.is((await here.sqs.attributesOf('later')).MessageRetentionPeriod, '3600')
}

/** The fields of MQTT reach AMQP 0-9-1, and a shared subscription gets its filter as the topic of any message. */
async function translateMqtt({ peers, here, there }: Table): Promise<void> {
  const { channel } = there.amqp091
  await channel.assertQueue('fields')
  await here.mqtt.publish('fields', 'reading', { contentType: 'text/plain', correlationData: Buffer.from('c1') })
  const { properties } = await until(() => channel.get('fields', { noAck: true }), 30_000)
  assert.equal([properties.contentType, properties.correlationId], ['text/plain', 'c1'])

  const device = await here.mqtt.join('$share/g/down')
  await peers[1].subjects({ codec: 'text' }).publish('down', 'api')
  await there.amqp091.send('$share/g/down', 'amqp091', 1)
  assert.equal((await device.take(2)).sort(), ['down amqp091', 'down api'])
}

test(
  'each ordered pair of protocols shares messages, properties, dead letters, expiry and delays',
  async ({ use }) => {
    const table = await tableOf(use)
    const failures: string[] = []
    const note = (what: string, checking: Promise<void>) =>
      checking.catch((error) => void failures.push(`${what}: ${error.message}\n${error.details ?? ''}`))
    const forAll = (check: typeof expireForAll) =>
      Promise.all(protocols.map((name) => note(`${check.name}(${name})`, check(table, name))))
    // The shortest retention of SQS is a minute, during which the other cells run.
    const expiring = forAll(expireForAll)
    for (const check of [receiveFromAll, deadLetterByAll, receiveExpired]) await forAll(check)
    for (const check of [delayForAll, translateMqtt]) await note(check.name, check(table))
    await expiring
    assert.is(failures.length, 0, failures.join('\n'))
  },
  { deadlineMs: 240_000 },
)

test.run()
