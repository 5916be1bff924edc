/** The states of queues, on both engines of the release. */
import * as assert from 'uvu/assert'
import { until } from '../../helper/until.ts'
import { dayMs, oldOptions, onSamePeer, receive, type Scene, settles, sorted, upTo, valuesIn } from './scene.ts'

const next = async (queue) => (await queue.receive({ waitMs: 20_000 }))[0] ?? next(queue)

/** `open(peer, options)` opens the scene's queue. Only the step `write` gives options. */
const scenes: Record<string, Scene> = {
  backlog: {
    async write({ peer, other, open, notes }) {
      const queue = open(peer, { visibilityMs: 600_000 })
      for (const value of upTo(10)) await queue.send(value, { headers: { from: 'first' } })
      for (const value of upTo(10)) await open(other).send(10 + value, { headers: { from: 'other' } })
      // These acknowledgements leave gaps.
      const records = []
      while (records.length < 8) records.push(await next(queue))
      for (const record of records) await (record.value % 2 === 0 ? record.ack() : record.nack())
      notes.acknowledged = valuesIn(records).filter((value) => value % 2 === 0)
    },
    async hold({ peer, open, notes }) {
      notes.held = (await next(open(peer))).value
    },
    async read({ peer, open, notes }) {
      const waiting = upTo(20).filter((value) => !notes.acknowledged.includes(value))
      const records = await receive(open(peer), waiting.length)
      assert.equal(sorted(valuesIn(records)), waiting)
      assert.ok(records.every(({ value, headers }) => headers.from === (value < 10 ? 'first' : 'other')))
      assert.ok(records.find(({ value }) => value === notes.held).attempt > 1)
      await settles(() => open(peer).stats(), { records: 0 })
      assert.is((await open(peer).stats()).settings.visibilityMs, 600_000)
    },
  },
  'kept-in-flight': {
    write: ({ peer, open }) => open(peer, { keepInFlight: true, visibilityMs: 3_600_000 }).send('held'),
    async hold({ peer, open, notes }) {
      notes.receipt = (await next(open(peer))).receipt
    },
    async read({ peer, open, notes }) {
      await open(peer).send('new')
      assert.equal(valuesIn(await receive(open(peer), 1)), ['new'])
      await settles(() => open(peer).stats(), { records: 1, ready: 0 })
      const refusal = await open(peer)
        .byReceipt(notes.receipt)
        .ack()
        .catch(({ code }) => code)
      // An imported message stays hidden until its timeout, but its receipt ends with the import.
      const isImported = open(peer).name.startsWith('classic-')
      assert.is(refusal, isImported ? 'LeaseLost' : undefined)
      await settles(() => open(peer).stats(), { records: isImported ? 1 : 0, ready: 0 })
    },
  },
  times: {
    async write({ peer, open }) {
      const queue = open(peer)
      await queue.send('returned for a day')
      await (await next(queue)).nack({ delayMs: 3_600_000 })
      await queue.send('in a day', { delayMs: dayMs })
      await queue.send('expires in a day', { expiresMs: dayMs })
    },
    async hold({ peer, open }) {
      await open(peer).send('due', { delayMs: 30_000 })
      await open(peer).send('expired', { expiresMs: 30_000 })
    },
    async read({ peer, open }) {
      assert.equal(sorted(valuesIn(await receive(open(peer), 2))), ['due', 'expires in a day'])
      await settles(() => open(peer).stats(), { records: 2, ready: 0, delayed: 2 })
    },
  },
  priorities: {
    async write({ peer, open }) {
      const queue = open(peer, { strictPriority: true })
      for (const priority of [1, 9, 4, 0]) await queue.send(priority, { priority })
    },
    async read({ peer, open }) {
      await settles(() => open(peer).stats(), { ready: 4 })
      assert.equal(valuesIn(await receive(open(peer), 4)), [9, 4, 1, 0])
    },
  },
  fifo: {
    async write({ peer, open }) {
      const queue = open(peer)
      await queue.send('done', { groupId: 'a', dedupId: 'done' })
      await receive(queue, 1)
      for (const step of upTo(3)) for (const groupId of 'ab') await queue.send(groupId + step, { groupId })
    },
    async hold({ peer, open }) {
      await open(peer).send('once', { groupId: 'c', dedupId: 'once' })
      await next(open(peer))
    },
    async read({ peer, open }) {
      await open(peer).send('twice', { groupId: 'c', dedupId: 'once' })
      await open(peer).send('last', { groupId: 'c' })
      const groups = Object.groupBy(await receive(open(peer), 8), ({ key }) => key)
      assert.equal(
        ['a', 'b', 'c'].map((key) => valuesIn(groups[key])),
        [
          ['a0', 'a1', 'a2'],
          ['b0', 'b1', 'b2'],
          ['once', 'last'],
        ],
      )
    },
  },
  'dedup-of-acknowledged': {
    write: ({ peer, open }) => open(peer).stats(),
    async hold({ peer, open }) {
      await open(peer).send('once', { dedupId: 'once' })
      await receive(open(peer), 1)
    },
    async read({ peer, open }) {
      await open(peer).send('twice', { dedupId: 'once' })
      await open(peer).send('new')
      assert.equal(valuesIn(await receive(open(peer), 1)), ['new'])
      await settles(() => open(peer).stats(), { records: 0 })
    },
  },
  'dead-letters': {
    async write({ peer, open }) {
      const queue = open(peer, { maxReceives: 1 })
      for (const how of ['reject', 'nack']) {
        await queue.send(how)
        await (await next(queue))[how]()
      }
      await queue.receive({ waitMs: 500 })
      await settles(() => queue.stats(), { dead: 2 })
    },
    async read({ peer, open }) {
      await settles(() => open(peer).stats(), { records: 0, dead: 2 })
      assert.is(await open(peer).redrive(), 2)
      assert.equal(sorted(valuesIn(await receive(open(peer), 2))), ['nack', 'reject'])
    },
  },
  'purged-and-full': {
    async write({ peer, open }) {
      const queue = open(peer, { maxLength: 2, overflow: 'reject-publish' })
      await queue.send('purged')
      await queue.purge()
      for (const value of [1, 2]) await queue.send(value)
      await queue.configure({ expiresMs: dayMs, backoffMs: 500 })
    },
    async read({ peer, open }) {
      await settles(() => open(peer).stats(), { ready: 2 })
      // The outcome of a send stays unknown while the log changes its leader.
      const refusal = () =>
        open(peer)
          .send(3)
          .then(
            () => 'accepted',
            ({ code }) => code !== 'ConfirmTimeout' && code,
          )
      assert.is(await until(refusal, 60_000), 'QueueTooLong')
      await settles(() => open(peer).configure(), { expiresMs: dayMs, backoffMs: 500 })
      assert.equal(sorted(valuesIn(await receive(open(peer), 2))), [1, 2])
    },
  },
  deleted: {
    async write({ peer, open }) {
      await open(peer).send('deleted')
      await open(peer).delete()
      await open(peer).send('again')
    },
    async read({ peer, open }) {
      assert.equal(valuesIn(await receive(open(peer), 1)), ['again'])
      await settles(() => open(peer).stats(), { records: 0 })
    },
  },
}

function onEngine(scene: Scene, name: string, fixed: object): Scene {
  const openerFor = (step: string) => (peer, options?: object) =>
    peer.queue(name, { ...oldOptions(step, fixed), fifo: name.endsWith('-fifo'), ...options })
  return Object.fromEntries(
    Object.entries(scene).map(([step, act]) => [step, (stage) => act({ ...stage, open: openerFor(step) })]),
  )
}

export const queueScenes: Record<string, Scene> = Object.fromEntries([
  ...['classic', 'log'].flatMap((engine) =>
    Object.entries(scenes).map(([name, scene]) => [
      `${engine}-${name}`,
      onEngine(scene, `${engine}-${name}`, { engine }),
    ]),
  ),
  ['classic-quorum', onEngine(onSamePeer(scenes.backlog), 'classic-quorum', { engine: 'classic', quorum: true })],
])
