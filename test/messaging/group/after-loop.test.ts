/** Records may be settled after their loop has ended, by `break` or by a signal. */
import * as assert from 'uvu/assert'
import type { ConsumeOptions, GroupRecord, GroupType, Peer, QueueRecord } from '../../../node/index.ts'
import { type SimulatedPeer, simulate } from '../../../sim/index.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('group')

type Record = GroupRecord<number> & Partial<Pick<QueueRecord<number>, 'release'>>
type Kind = GroupType | 'queue' | 'fifo'

const kinds: Kind[] = ['shared', 'key-shared', 'exclusive', 'failover', 'queue', 'fifo']
const ends = ['break', 'signal'] as const

const isQueue = (kind: Kind) => kind === 'queue' || kind === 'fifo'

function on(peer: Peer | SimulatedPeer, kind: Kind) {
  if (kind === 'queue' || kind === 'fifo') {
    const queue = peer.queue<number>('jobs', { fifo: kind === 'fifo' })
    return {
      consume: (options: ConsumeOptions = {}): AsyncIterable<Record> => queue.consume(options),
      left: async () => (await queue.stats()).records,
      send: (value: number) => queue.send(value, kind === 'fifo' ? { groupId: 'one' } : {}),
    }
  }
  const jobs = peer.topic<number>('jobs')
  const group = jobs.group('work', { type: kind, from: 'earliest' })
  return {
    consume: (options: ConsumeOptions = {}): AsyncIterable<Record> => group.consume(options),
    left: async () => (await group.status()).lag,
    send: (value: number) => jobs.publish(value, { key: 'one' }),
  }
}

/** Resolves with the first record when its loop is over. */
async function kept(peer: SimulatedPeer, kind: Kind, end: (typeof ends)[number]): Promise<Record> {
  const stop = new AbortController()
  let first: Record | undefined
  for await (const record of on(peer, kind).consume({ signal: stop.signal })) {
    first = record
    if (end === 'break') break
    stop.abort()
  }
  return first as Record
}

for (const kind of kinds)
  for (const end of ends)
    test(`all peers know an acknowledgement after ${end}, in ${isQueue(kind) ? 'a' : 'a group that is'} ${kind}`, () =>
      simulate({ peers: 3 }, async (world) => {
        const [a, b, c] = world.peers
        for (const peer of [b, c]) await on(peer, kind).left()
        await on(a, kind).send(1)
        const record = await kept(a, kind, end)
        await world.sleep(end === 'break' ? 0 : 2_000)
        await record.ack()
        await world.sleep(30)
        assert.equal(await Promise.all([a, b, c].map((peer) => on(peer, kind).left())), [0, 0, 0])
      }))

for (const kind of kinds)
  test(`another peer gets at once a record that is refused after the loop, in ${isQueue(kind) ? 'a' : 'a group that is'} ${kind}`, () =>
    simulate({ peers: 3 }, async (world) => {
      const [a, b] = world.peers
      await on(a, kind).send(1)
      const record = await kept(a, kind, 'break')
      const had: [number, number][] = []
      b.run(async (peer) => {
        for await (const { value, attempt } of on(peer, kind).consume()) had.push([value, attempt])
      })
      await world.sleep(4_000)
      assert.equal(had, [])
      await (record.release ?? record.nack).call(record)
      await world.until(() => had.length > 0, { withinMs: 400, what: 'the other peer has it' })
      assert.equal(had, [[1, 2]])
    }))

for (const kind of kinds)
  test(`a record that is extended after the loop stays with its consumer, in ${isQueue(kind) ? 'a' : 'a group that is'} ${kind}`, () =>
    simulate({ peers: 2 }, async (world) => {
      const [a, b] = world.peers
      await on(a, kind).send(1)
      const record = await kept(a, kind, 'break')
      const had: number[] = []
      b.run(async (peer) => {
        for await (const { value } of on(peer, kind).consume()) had.push(value)
      })
      await record.extend(60_000)
      await world.sleep(55_000)
      assert.equal(had, [])
      await record.ack()
      await world.sleep(2_000)
      assert.equal([had, await on(b, kind).left()], [[], 0])
    }))

test.run()
