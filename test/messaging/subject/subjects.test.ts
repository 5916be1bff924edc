/** The public API for subjects, on embedded peers and through the local API. */
import fc from 'fast-check'
import * as assert from 'uvu/assert'
import { limits } from '../../../node/base/limits.ts'
import { fromDotted, toDotted } from '../../../node/base/wire/subject.ts'
import { anybody } from '../../../node/broker/permissions.ts'
import { connectPeer, startGateway } from '../../../node/index.ts'
import { FilterIndex, SubjectTree } from '../../../node/messaging/subject/tree.ts'
import { acquainted, codeOf, meshOf, take, valuesOf } from '../../helper/mesh.ts'
import { suite } from '../../helper/suite.ts'
import { until } from '../../helper/until.ts'

const test = suite('subject')
const slow = { deadlineMs: 90_000 }

async function remoteOf(use, peer) {
  const gateway = use(await startGateway({ peer, listen: '127.0.0.1:0', token: 'a-token-for-this-test' }))
  return use(await connectPeer({ api: gateway.address, token: gateway.token }))
}

for (const kind of ['embedded', 'connected'])
  test(
    `${kind}: selectors, retained values, durable subscribers and bindings work across three peers`,
    async ({ use }) => {
      const embedded = await meshOf(use, 3)
      await acquainted(embedded)
      const peers = kind === 'embedded' ? embedded : await Promise.all(embedded.map((peer) => remoteOf(use, peer)))
      const [a, b, c] = peers.map((peer) => peer.namespace('shop').subjects())
      await a.publish('orders/eu/0', 0, { retain: true, headers: { amount: '900' } })
      await c.bind('large', 'orders/#', { where: 'amount > 100' })
      const live = use(b.subscribe('orders/+/#', { where: 'amount > 100', retained: true }))
      const durable = use(b.subscribe('orders/#', { name: 'audit' }))
      await Promise.all([live.ready, durable.ready])
      assert.is(await codeOf(c.subscribe('orders/#', { name: 'audit' }).ready), 'SubscriptionInUse')
      await Promise.all([1, 2, 3].map((n) => a.publish(`orders/eu/${n}`, n, { headers: { amount: `${n * 60}` } })))
      assert.equal(
        (await take(live, 3)).map(({ subject, isRetained }) => [subject, isRetained]),
        [
          ['orders/eu/0', true],
          ['orders/eu/2', false],
          ['orders/eu/3', false],
        ],
      )
      await (await take(durable, 3))[1].ack()
      await durable.close()
      await a.publish('orders/us', 4)
      assert.equal(await a.subscribers(), [
        { name: 'audit', filters: ['orders/#'], peer: undefined, inFlight: 2, expiresAt: undefined },
      ])
      const resumed = use(c.subscribe('orders/#', { name: 'audit' }))
      assert.equal(await valuesOf(resumed, 3), [1, 3, 4])
      assert.equal([await a.deleteSubscriber('audit'), await a.deleteSubscriber('audit')], [true, false])
      assert.is(await codeOf(take(resumed, 1)), 'SubscriptionDeleted')

      const [queue, queued] = [peers[1].namespace('shop').queue('large'), []]
      await until(async () => queued.push(...(await queue.receive({ waitMs: 500 }))) === 2, 30_000)
      assert.equal(queued.map(({ headers }) => headers['grapevine-subject']).sort(), ['orders/eu/2', 'orders/eu/3'])
      assert.equal(await a.bindings(), [{ queue: 'large', filter: 'orders/#', where: 'amount > 100' }])
      await b.unbind('large', 'orders/#', { where: 'amount > 100' })
      assert.equal(await a.bindings(), [])
      assert.equal(
        [(await c.retained('#')).map(({ value }) => value), await peers[2].subjects().retained('#')],
        [[0], []],
      )
      await b.clearRetained('orders/eu/0')
      assert.equal(await c.retained('#'), [])
      assert.equal(
        [
          await codeOf(a.publish('a/+', 1)),
          await codeOf(a.retained('#/a')),
          await codeOf(a.bind('q', 'a', { where: '>' })),
        ],
        ['InvalidTopic', 'InvalidTopic', 'InvalidSelector'],
      )
    },
    slow,
  )

test(
  'subscribers that fall behind by different amounts each get every message once and in order',
  async ({ use }) => {
    const subjects = (await meshOf(use, 1))[0].subjects()
    const subscriptions = Array.from({ length: 7 }, (_, at) =>
      use(subjects.subscribe('n/#', at % 2 ? { name: `s${at}` } : {})),
    )
    await Promise.all(subscriptions.map(({ ready }) => ready))
    const numbers = Array.from({ length: 4_000 }, (_, at) => at)
    const early = subscriptions.map((subscription, at) => valuesOf(subscription, 500 * at))
    await Promise.all(numbers.map((n) => subjects.publish(`n/${n}`, n)))
    for (const [at, subscription] of subscriptions.entries())
      assert.equal([...(await early[at]), ...(await valuesOf(subscription, numbers.length - 500 * at))], numbers)
  },
  slow,
)

test(
  'of three peers that claim a client id at once, one gets it, and another can take it over',
  async ({ use }) => {
    const peers = await meshOf(use, 3)
    await acquainted(peers)
    const scopes = peers.map(({ broker }) => use(broker.enter(anybody, '/')))
    const lost = []
    const claims = await Promise.all(
      scopes.map(({ clientIds }, at) => clientIds.claim('id', { onLost: () => lost.push(at) })),
    )
    assert.is(claims.filter(Boolean).length, 1)
    const winner = claims.findIndex(Boolean)
    const taken = await scopes[(winner + 1) % 3].clientIds.claim('id', { takesOver: true, onLost() {} })
    assert.equal(lost, [winner])
    await taken.release()
    assert.ok(await scopes[winner].clientIds.claim('id', { onLost() {} }))
  },
  slow,
)

test('both directions of the tree agree with a plain comparison of the levels', () => {
  const pathOf = (...levels) => fc.array(fc.constantFrom(...levels), { minLength: 1, maxLength: 3 })
  const names = fc.uniqueArray(pathOf('a', 'b', '', '$s').map((levels) => levels.join('/')))
  const filters = fc.uniqueArray(
    fc
      .tuple(pathOf('a', '+', '', '$s'), fc.nat(4))
      .map(([levels, cut]) => (cut < 3 ? [...levels.slice(0, cut), '#'] : levels).join('/')),
  )
  const matches = (filter: string, name: string) => {
    const [wanted, levels] = [filter.split('/'), name.split('/')]
    if (/^[+#]/.test(filter) && name.startsWith('$')) return false
    const fixed = wanted.at(-1) === '#' ? wanted.slice(0, -1) : wanted
    const fits = fixed === wanted ? levels.length === fixed.length : levels.length >= fixed.length
    return fits && fixed.every((level, at) => level === '+' || level === levels[at])
  }
  const agrees = fc.property(names, filters, (names, filters) => {
    const [tree, index] = [new SubjectTree(), new FilterIndex()]
    for (const name of names) tree.set(name, name)
    for (const filter of filters) index.add(filter, filter)
    for (const name of names)
      assert.equal(index.match(name).sort(), filters.filter((filter) => matches(filter, name)).sort())
    for (const filter of filters)
      assert.equal([...tree.matchedBy(filter)].sort(), names.filter((name) => matches(filter, name)).sort())
    for (const filter of filters) index.delete(filter, filter)
    assert.ok(index.isEmpty)
  })
  fc.assert(agrees, { numRuns: 500 })
  assert.equal([fromDotted('a/b.*.>.c'), toDotted('a.b/+/#')], ['a.b/+/#', 'a/b.*.>'])
})

test(
  'a subscriber drops the late originals of more retries than it remembers itself',
  async ({ use }) => {
    const [peer] = await meshOf(use, 1)
    const subscription = use(peer.subjects().subscribe('t'))
    await subscription.ready
    const numbers = Array.from({ length: 3 * limits.subjectDedupIdsMax }, (_, at) => at)
    for (const retry of ['unknown', undefined]) {
      const publicationOf = (n: number) => ({ subject: { name: 't', retry }, headers: {}, dedupId: `id-${n}` })
      await Promise.all(numbers.map((n) => peer.broker.publishToSubject('/', publicationOf(n), Buffer.from(`${n}`))))
    }
    await peer.subjects().publish('t', 'end')
    assert.equal(await valuesOf(subscription, numbers.length + 1), [...numbers, 'end'])
  },
  slow,
)

test(
  'a binding refuses the stored name of a queue, instead of creating a second queue',
  async ({ use }) => {
    const [peer] = await meshOf(use, 1)
    await peer.subjects().bind('orders', 'a')
    await peer.namespace('shop').subjects().bind('orders', 'a')
    assert.is(await codeOf(peer.subjects().bind('vhost-shop.orders', 'b')), 'InvalidOption')
    assert.equal((await peer.queues()).map(({ name }) => name).sort(), ['orders', 'vhost-shop.orders'])
  },
  slow,
)

test.run()
