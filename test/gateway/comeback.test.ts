/** What goes on over the local API when that was gone: by its own, with the peer, or with a peer that has lost all. */
import * as assert from 'uvu/assert'
import type { Message } from '../../node/base/types.ts'
import type { LinkOptions } from '../../node/client/link-options.ts'
import { connectPeer, type Gateway, type Peer, startGateway } from '../../node/index.ts'
import { addressesOf, carried, codeOf, peerOf } from '../helper/mesh.ts'
import { suite, type TestTools } from '../helper/suite.ts'
import { until } from '../helper/until.ts'

const test = suite('gateway')
const token = 'of a machine'

async function place(use: TestTools['use'], how: LinkOptions = {}) {
  const local = await peerOf(use)
  const gateway = use(await startGateway({ peer: local, token }))
  const told: string[] = []
  const onConnection = (state: string) => told.push(state)
  const remote = use(await connectPeer({ api: gateway.address, token, onConnection, ...how }))
  return { local, gateway, remote, told }
}

/** Opens the API again, where it was. */
async function again(use: TestTools['use'], peer: Peer, { address }: Gateway, as = token): Promise<Gateway> {
  return use(await startGateway({ peer, listen: address, token: as }))
}

/** What comes, as it comes. */
function valuesOf<T>(records: AsyncIterable<Message<T>>): { values: T[]; ended: Promise<unknown> } {
  const values: T[] = []
  const read = async () => {
    for await (const record of records) {
      values.push(record.value)
      await record.ack()
    }
  }
  return { values, ended: read().catch((error) => error) }
}

test('a subscription has what was published while its connection was gone, each record once', async ({ use }) => {
  const { local, gateway, remote, told } = await place(use)
  const topic = local.topic<number>('numbers')
  await topic.publish(0)
  const quiet = remote.topic<number>('quiet').subscribe()
  const readers = [
    remote.topic<number>('numbers').subscribe(),
    remote.topic<number>('numbers').subscribe({ name: 'reader' }),
  ]
  await Promise.all([quiet, ...readers].map(({ ready }) => ready))
  const had = [quiet, ...readers].map(valuesOf)
  let n = 0
  for (const _ of [1, 2, 3]) {
    await topic.publish(++n)
    await until(() => had.slice(1).every(({ values }) => values.at(-1) === n))
    await gateway.close()
    await topic.publish(++n)
    await local.topic('quiet').publish(n)
    await (await again(use, local, gateway)).close()
    const opened = await again(use, local, gateway)
    await until(() => had.every(({ values }) => values.at(-1) === n), 15_000, 'they go on')
    gateway.close = opened.close
  }
  assert.equal(
    had.map(({ values }) => values),
    [
      [2, 4, 6],
      [1, 2, 3, 4, 5, 6],
      [1, 2, 3, 4, 5, 6],
    ],
  )
  assert.is(told[0], 'waiting')
  await until(() => told.at(-1) === 'connected')
})

test('an acknowledgement that is made while the peer is gone is told when it is back', async ({ use }) => {
  const { local, gateway, remote } = await place(use)
  const topic = local.topic<number>('work')
  const reader = remote.topic<number>('work').subscribe({ name: 'reader', from: 'earliest' })
  await topic.publishMany([{ value: 1 }, { value: 2 }])
  const records = reader[Symbol.asyncIterator]()
  const [first, second] = [(await records.next()).value, (await records.next()).value]
  await gateway.close()
  const acking = first.ack()
  await again(use, local, gateway)
  await acking
  await reader.close()
  assert.is(await codeOf(second.ack()), 'ApiFailed')
  const left = valuesOf(remote.topic<number>('work').subscribe({ name: 'reader' }))
  await until(() => left.values.length > 0)
  assert.equal(left.values, [2])
})

test('consumers, responders, receivers and events go on', async ({ use }) => {
  const { local, gateway, remote } = await place(use)
  const isBack = Promise.withResolvers<void>()
  const outcomes: unknown[] = []
  const consuming = (async () => {
    for await (const record of remote.topic<number>('jobs').group('work', { from: 'earliest' }).consume()) {
      // The first is in hand when the connection is lost.
      const length = outcomes.push('in hand')
      await isBack.promise
      outcomes[length - 1] = [record.value, await codeOf(record.ack())]
    }
  })()
  const responder = remote.topic<number>('double').respond((value) => 2 * value)
  const events = remote.events()[Symbol.asyncIterator]()
  const event = events.next()
  await local.topic<number>('jobs').publish(1)
  const ask = () => local.request<number>('double', 21, { timeoutMs: 15_000 }).catch((error) => error.code)
  await until(async () => (await ask()) === 42 && outcomes.length === 1, 15_000)
  const receiving = remote.queue<string>('mail').receive({ waitMs: 15_000 })
  await gateway.close()
  await again(use, local, gateway)
  isBack.resolve()
  await until(async () => (await ask()) === 42, 15_000, 'requests are answered again')
  await local.queue('mail').send('a letter')
  assert.equal(
    (await receiving).map(({ value }) => value),
    ['a letter'],
  )
  await until(() => Array.isArray(outcomes[1]), 15_000, 'the record is handed out again')
  assert.equal(outcomes, [
    [1, 'LeaseLost'],
    [1, 'none'],
  ])
  await local.topic('fresh').subscribe().ready
  assert.is((await event).done, false)
  await responder.close()
  await remote.close()
  await consuming
})

test('a client that reconnects undoes no later setting, and gives its own to a peer that has lost them', async ({
  use,
}) => {
  const { local, gateway, remote } = await place(use)
  const handlesOf = (peer: Peer, options = {}) => [peer.queue('jobs', options), peer.topic('news').group('g', options)]
  const settingsOf = (peer: Peer) => {
    const [queue, group] = handlesOf(peer)
    return Promise.all([queue.stats(), group.status()].map(async (each) => (await each).settings.maxReceives))
  }
  const [queue, group] = handlesOf(remote, { maxReceives: 3 })
  const had = [queue, group].map((each) => valuesOf(each.consume()))
  const passes = async (peer: Peer, n: number) => {
    await Promise.all([peer.queue('jobs').send(n), peer.topic('news').publish(n)])
    await until(() => had.every(({ values }) => values.at(-1) === n), 15_000, 'they go on')
    await Promise.all([queue.stats(), group.status()])
  }
  const cut = async (open: Gateway) => {
    await open.close()
    for (const asked of [() => queue.stats(), () => group.status()]) assert.is(await codeOf(asked()), 'ApiFailed')
  }
  await Promise.all([queue.stats(), group.status()])
  await passes(local, 1)
  const [laterQueue, laterGroup] = handlesOf(local, { maxReceives: 5 })
  await Promise.all([laterQueue.stats(), laterGroup.status()])
  await cut(gateway)
  const reopened = await again(use, local, gateway)
  await passes(local, 2)
  assert.equal(await settingsOf(local), [5, 5])
  await cut(reopened)
  const empty = await peerOf(use)
  assert.equal(await settingsOf(empty), [5, 5])
  await again(use, empty, gateway)
  await passes(empty, 3)
  assert.equal(await settingsOf(empty), [3, 3])
})

test('who has no more patience ends with an error, and who is closed at once', async ({ use }) => {
  const { gateway, remote, told } = await place(use, { patienceMs: 3_000 })
  const stop = new AbortController()
  const topic = remote.topic('quiet')
  const [subscription, stopped, closed] = [
    topic.subscribe(),
    topic.subscribe({ signal: stop.signal }),
    topic.subscribe(),
  ]
  const ends = [subscription, stopped, closed].map((each) => valuesOf(each).ended)
  const others = [
    codeOf(topic.group('work').consume()[Symbol.asyncIterator]().next()),
    codeOf(topic.respond(() => 1).ended),
  ]
  await Promise.all([subscription, stopped, closed].map(({ ready }) => ready))
  await gateway.close()
  await until(() => told.length > 0)
  // Before the patience is over. If these waited for the peer, they would end with its error.
  stop.abort()
  await closed.close()
  assert.is(await codeOf(topic.publish(1)), 'ApiFailed')
  assert.equal(await Promise.all(ends.slice(1)), [undefined, undefined])
  assert.is(((await ends[0]) as { code: string }).code, 'ApiFailed')
  assert.equal(await Promise.all(others), ['ApiFailed', 'ApiFailed'])
  assert.equal(told, ['waiting'])
})

test('a peer that is stopping is not taken for one that is back', async ({ use }) => {
  const { local, remote, told } = await place(use)
  const consumer = remote.topic('jobs').group('work').consume()[Symbol.asyncIterator]()
  const next = consumer.next()
  await until(async () => (await local.groups()).length > 0)
  // Its API still answers.
  await local.close()
  await until(() => told.length > 0)
  await new Promise((resolve) => setTimeout(resolve, 1_500))
  assert.equal(told, ['waiting'])
  await remote.close()
  await next.catch(() => undefined)
})

test('who is refused when the peer is back ends with the reason', async ({ use }) => {
  const { local, gateway, remote } = await place(use)
  const subscription = remote.topic('quiet').subscribe()
  await subscription.ready
  const { ended } = valuesOf(subscription)
  await gateway.close()
  await again(use, local, gateway, 'another token')
  const error = (await ended) as { code: string; data: unknown }
  assert.equal([error.code, error.data], ['ApiFailed', { status: 401 }])
})

test('from a peer that has lost its log a subscription gets what others have, and nothing twice', async ({ use }) => {
  const { local, gateway, remote } = await place(use)
  const other = await peerOf(use, { join: await addressesOf(local) })
  await other.topic<number>('numbers').publishMany([{ value: -2 }, { value: -1 }])
  await carried(other, 'numbers', 2)
  const subscription = remote.topic<number>('numbers').subscribe()
  await subscription.ready
  const { values } = valuesOf(subscription)
  for (const value of [0, 1]) await other.topic<number>('numbers').publish(value)
  await until(() => values.length === 2)
  await gateway.close()
  await local.close()
  await other.topic<number>('numbers').publish(2)
  const fresh = await peerOf(use, { join: await addressesOf(other) })
  await again(use, fresh, gateway)
  await other.topic<number>('numbers').publish(3)
  await until(() => values.length >= 4, 15_000)
  assert.equal(values, [0, 1, 2, 3])
  await until(() => remote.id === fresh.id, 5_000, 'the program knows whom it uses now')
})

test.run()
