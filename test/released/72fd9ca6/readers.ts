/** The states of topics, subjects and logs, and of their groups and durable subscriptions. */
import * as assert from 'uvu/assert'
import {
  consume,
  dayMs,
  oldOptions,
  onSamePeer,
  receive,
  type Scene,
  settles,
  sorted,
  upTo,
  valuesIn,
} from './scene.ts'

const earliest = { from: 'earliest' } as const

/** Twelve records from two peers, of which the reader acknowledges three, and holds one when it is killed. */
function progress(send, open, { countsAttempts = true } = {}): Scene {
  return {
    async write({ peer, other }) {
      for (const value of upTo(12)) await send(value < 6 ? peer : other, value)
    },
    async hold({ peer, notes }) {
      const records = open(peer)[Symbol.asyncIterator]()
      notes.acknowledged = []
      for (const _ of upTo(3)) {
        const { value: record } = await records.next()
        await record.ack()
        notes.acknowledged.push(record.value)
      }
      notes.held = (await records.next()).value.value
    },
    async read({ peer, notes }) {
      await send(peer, 12)
      const records = await consume(open(peer), 10)
      assert.equal(
        sorted(valuesIn(records)),
        upTo(13).filter((value) => !notes.acknowledged.includes(value)),
      )
      if (countsAttempts) assert.ok(records.find(({ value }) => value === notes.held).attempt > 1)
    },
  }
}

const toTopic = (name: string) => (peer, value: number) => peer.topic(name).publish(value, { key: `key-${value % 4}` })
const toTopics = (name: string) => (peer, value: number) => peer.topic(`${name}.${value % 2}`).publish(value)
const toLog = (name: string) => async (peer, value: number) => {
  await peer.log(name, { partitions: 2 }).create()
  await peer.log(name).append(value, { key: `key-${value % 4}` })
}
const groupOn = (name: string, options: object) => (peer) =>
  peer
    .topic(name)
    .group('work', { ...earliest, ...options })
    .consume()
const subscriptionTo = (name: string) => (peer) => peer.topic(name).subscribe({ name: 'audit', ...earliest })
const logGroupOn = (name: string, options: object) => (peer) =>
  peer
    .log(name)
    .group('work', { ...earliest, ...options })
    .consume()
const uncounted = { countsAttempts: false }

const withQuorum = (step: string) =>
  progress(toTopic('group-quorum'), groupOn('group-quorum', oldOptions(step, { quorum: true })))

const subscriber = (peer) => peer.subjects().subscribe('meters/#', { name: 'meters' })
const ofSubjects = progress((peer, value) => peer.subjects().publish(`meters/${value}`, value), subscriber, uncounted)

export const readerScenes: Record<string, Scene> = {
  ...Object.fromEntries(
    ['shared', 'key-shared', 'exclusive', 'failover'].map((type) => [
      `group-${type}`,
      progress(toTopic(`group-${type}`), groupOn(`group-${type}`, { type })),
    ]),
  ),
  'group-quorum': onSamePeer({ ...withQuorum('write'), read: withQuorum('read').read }),
  'group-pattern': progress(toTopics('regions'), groupOn('regions.*', {})),
  subscription: progress(toTopic('subscription'), subscriptionTo('subscription'), uncounted),
  'subscription-pattern': progress(toTopics('shops'), subscriptionTo('shops.*'), uncounted),
  'log-group': progress(toLog('log-group'), logGroupOn('log-group', {}), uncounted),
  'log-group-shared': progress(
    toLog('log-group-shared'),
    logGroupOn('log-group-shared', { mode: 'shared' }),
    uncounted,
  ),
  'subject-subscriber': {
    ...ofSubjects,
    async write(stage) {
      const subscription = subscriber(stage.peer)
      await subscription.ready
      await subscription.close()
      await ofSubjects.write(stage)
    },
  },
  'subscription-gaps': {
    async write({ peer }) {
      for (const value of upTo(6)) await peer.topic('gaps').publish(value)
      for await (const record of subscriptionTo('gaps')(peer)) {
        if (record.value % 2 === 1) await record.ack()
        if (record.value === 5) break
      }
    },
    read: async ({ peer }) => assert.equal(valuesIn(await consume(subscriptionTo('gaps')(peer), 3)), [0, 2, 4]),
  },
  'group-seek': {
    async write({ peer, notes }) {
      const group = peer.topic('sought').group('work', earliest)
      for (const value of upTo(4)) await peer.topic('sought').publish(value)
      await consume(group.consume(), 4)
      await group.seek('earliest')
      notes.acknowledged = valuesIn(await consume(group.consume(), 1))
    },
    async read({ peer, notes }) {
      const group = peer.topic('sought').group('work')
      const waiting = upTo(4).filter((value) => !notes.acknowledged.includes(value))
      assert.equal(sorted(valuesIn(await consume(group.consume(), 3))), waiting)
      await settles(() => group.status(), { lag: 0 })
    },
  },
  'group-from-latest-with-selector': {
    async write({ peer }) {
      const publish = (value: string, size: string) => peer.topic('selected').publish(value, { headers: { size } })
      await publish('before', 'large')
      const group = peer.topic('selected').group('work', { where: "size = 'large'" })
      await group.status()
      await publish('small', 'small')
      await publish('large', 'large')
      await group.drain()
    },
    async read({ peer }) {
      const group = peer.topic('selected').group('work')
      assert.equal(valuesIn(await consume(group.consume(), 1)), ['large'])
      await settles(() => group.status(), { lag: 0 })
    },
  },
  'group-dead-letters': {
    async write({ peer }) {
      await peer.topic('failing').publish('rejected')
      for await (const record of peer.topic('failing').group('work', earliest).consume()) return record.reject()
    },
    async read({ peer }) {
      const group = peer.topic('failing').group('work')
      assert.equal(valuesIn(await group.deadLetters()), ['rejected'])
      assert.is(await group.redrive(), 1)
      assert.equal(valuesIn(await consume(group.consume(), 1)), ['rejected'])
    },
  },
  'compacted-topic': {
    async write({ peer }) {
      await peer.topic('table').configure({ compact: true, retention: { maxAgeMs: dayMs } })
      for (const [key, value] of [
        ['a', 1],
        ['b', 2],
        ['a', 3],
        ['b', null],
      ])
        await peer.topic('table').publish(value, { key })
    },
    async read({ peer }) {
      const { compact, retention } = await peer.topic('table').settings()
      assert.equal([compact, retention.maxAgeMs], [true, dayMs])
      await using table = await peer.topic('table').table()
      assert.equal([...table], [['a', 3]])
    },
  },
  bindings: {
    async write({ peer }) {
      await peer.log('signups').create()
      await peer.log('signups').bind({ queue: 'welcome' })
      await peer.subjects().bind('alarms', 'alarm/+')
      await peer.subjects().bindLog('alarm-log', 'alarm/+')
      await peer.log('signups').append('old')
      await peer.subjects().publish('alarm/cellar', 'old')
      await settles(() => peer.queue('welcome').stats(), { records: 1 })
    },
    async read({ peer }) {
      await peer.log('signups').append('new')
      await peer.subjects().publish('alarm/roof', 'new')
      for (const name of ['welcome', 'alarms'])
        assert.equal(sorted(valuesIn(await receive(peer.queue(name), 2))), ['new', 'old'])
      const logged = []
      for await (const { value } of peer.log('alarm-log').read(earliest)) if (logged.push(value) === 2) break
      assert.equal(logged, ['old', 'new'])
    },
  },
  'open-transaction': {
    async write({ peer }) {
      await peer.log('stock').create()
      await peer.producer('stocktaking').transaction((tx) => tx.append(peer.log('stock'), 'committed'))
    },
    hold: ({ peer }) =>
      new Promise((resolve, reject) => {
        const work = (tx) => tx.append(peer.log('stock'), 'open').then(() => new Promise(() => resolve(undefined)))
        peer.producer('stocktaking').transaction(work).catch(reject)
      }),
    async read({ peer }) {
      await peer.producer('stocktaking').transaction((tx) => tx.append(peer.log('stock'), 'new'))
      const values = []
      for await (const { value } of peer.log('stock').read(earliest)) if (values.push(value) === 2) break
      assert.equal(values, ['committed', 'new'])
    },
  },
}
