import * as assert from 'uvu/assert'
import { limits } from '../../../node/base/limits.ts'
import type { PeerId, TopicName } from '../../../node/base/types.ts'
import { ReplicaPlacement, type ReplicaPlacementOptions } from '../../../node/messaging/topic/placement.ts'
import type { Card } from '../../../node/network/presence/card.ts'
import { memoryDisk } from '../../../node/storage/store/memory.ts'
import type { Store } from '../../../node/storage/store/store.ts'
import { handClock } from '../../helper/clock.ts'
import { suite } from '../../helper/suite.ts'
import { until } from '../../helper/until.ts'
import { feed, folder, startTime, topic } from '../../storage/store/fixture.ts'

const test = suite('topic')
const ranked = ['a', 'b', 'c', 'd', 'e', 'me', 'z'] as PeerId[]
/** Past two looks at who keeps what. */
const lookMs = 5_000

/** A carrier that knows others by name only, and what it asks of them. */
function placementOver(
  store: Store,
  { bytesMax, retention = {}, retainsSince = 0, keep = 3 }: Partial<ReplicaPlacementOptions> = {},
) {
  const clock = handClock()
  const asked: PeerId[] = []
  const needs: number[] = []
  const events: string[] = []
  const card: Pick<Card, 'maxAgeMs' | 'maxBytes'> = {}
  const unlisted: TopicName[] = []
  const cards = new Map<PeerId, Pick<Card, 'maxAgeMs' | 'maxBytes' | 'relaxedAt'>>()
  const known = new Set<TopicName>()
  /** Friends that carry every topic, and have all that is here. */
  const level: PeerId[] = []
  // What it takes of others is all that a carrier sees of them.
  const others = {
    sync: {
      carry: () => undefined,
      offer: () => undefined,
      release: () => undefined,
      holders: () => level,
      isHolder: (peer: PeerId) => level.includes(peer),
      level: () => level,
    },
    presence: {
      keepersOf: (_: string, count: number) => ranked.slice(0, count),
      carriersOf: () => level,
      self: () => card,
      unlisted: () => unlisted,
      card: (peer: PeerId) => cards.get(peer),
      onChange: () => () => undefined,
      setTopics: () => undefined,
      topics: () => known,
    },
    members: { disks: { counts: () => true, others: 0 }, known: () => [], unanswered: () => [] },
    joining: { state: 'joined' },
    zoneCopy: { others: 'none' },
    friends: {
      requestCarry: (peer: PeerId) => asked.push(peer),
      setNeeds: (all: Map<string, number>) => needs.push(all.get(topic) ?? 0),
    },
  } as unknown as Pick<ReplicaPlacementOptions, 'sync' | 'presence' | 'friends' | 'zoneCopy'>
  const placement = new ReplicaPlacement({
    ...others,
    me: 'me' as PeerId,
    store,
    registry: { deletedAt: () => 0, isDeleted: () => false, settings: () => ({}), use: async () => undefined },
    clock,
    keep,
    retention,
    retainsSince,
    bytesMax,
    isSpared: () => false,
    queuedBytes: () => 0,
    unreadFrom: () => Number.POSITIVE_INFINITY,
    onMemory: () => undefined,
    neededFrom: () => Number.POSITIVE_INFINITY,
    onCarrying: () => events.push('carrying'),
    onReleased: () => undefined,
    placedOf: () => undefined,
    onLimit: (limit) => {
      events.push(limit)
      return () => events.push(`end of ${limit}`)
    },
  })
  const ask = (name: TopicName, extra: boolean) => placement.onCarryRequest(name, extra)
  const bridge = (name: TopicName) => void placement.onBridgeRequest(name)
  return { placement, clock, asked, needs, card, unlisted, cards, known, level, events, ask, bridge }
}

test('a publisher that has heard of no carrier asks again for as many copies as it wanted, and for no more', async ({
  use,
}) => {
  const { store } = use(await folder().open())
  const { placement, clock, asked, needs } = placementOver(store)
  await placement.openLog(topic)
  placement.seekCarriers(topic, 1)
  assert.equal(asked.splice(0), ['a', 'b', 'c'])
  clock.pass(lookMs)
  assert.equal([...new Set(asked.splice(0))], ['a', 'b', 'c'])
  assert.equal([...new Set(needs)], [limits.carrierFriendsMin])
  placement.seekCarriers(topic, 4)
  assert.equal(asked.splice(0), ['a', 'b', 'c', 'd', 'e'])
  clock.pass(lookMs)
  assert.equal([...new Set(asked)], ['a', 'b', 'c', 'd', 'e'])
  assert.is(needs.at(-1), 4)
  await placement.close()
})

test('of many topics that are taken up at one time it is told once', async ({ use }) => {
  const { store } = use(await folder().open())
  const { placement, clock, needs } = placementOver(store)
  for (let i = 0; i < 20; i++) await placement.carry(`topic${i}` as TopicName, 'carried')
  clock.pass(1_000)
  assert.is(needs.length, 1)
  await placement.close()
})

test('a topic whose taking up cannot be noted, as on a full disk, is carried and told like any other', async ({
  use,
}) => {
  const { store } = use(await folder().open())
  const { placement, clock, needs, events } = placementOver(store)
  store.state.put = () => Promise.reject(Object.assign(new Error('no space left on device'), { code: 'ENOSPC' }))
  await placement.carry(topic, 'subscribed')
  clock.pass(1_000)
  assert.is(needs.at(-1), limits.carrierFriendsMin)
  assert.equal(events, ['carrying'])
  await placement.close()
})

test('a copy that a publisher asked for beyond those of the keepers stays, also after restarts', async ({ use }) => {
  const { store, log } = use(await folder().open())
  await log.append(feed(1).many(1))
  const first = placementOver(store)
  first.ask(topic, true)
  await until(() => first.placement.isCarried(topic))
  await first.placement.close()
  for (let run = 2; run <= 3; run++) {
    const { placement, clock, level } = placementOver(store)
    await placement.resume(store.state)
    level.push(...ranked.slice(0, 3))
    clock.pass(lookMs)
    assert.ok(placement.isCarried(topic), `in run ${run}`)
    await placement.close()
  }
})

test('where nobody is to keep any, the first of those who carry a topic does', async ({ use }) => {
  const { store, log } = use(await folder().open())
  await log.append(feed(1).many(1))
  const { placement, clock, level } = placementOver(store, { keep: 0 })
  await placement.carry(topic, 'keeper')
  clock.pass(lookMs)
  assert.ok(placement.isCarried(topic), 'the only copy stays')
  level.push('z' as PeerId)
  clock.pass(lookMs)
  assert.ok(placement.isCarried(topic))
  level.push('b' as PeerId)
  clock.pass(lookMs)
  assert.not(placement.isCarried(topic))
  await placement.close()
})

test('what its keepers will remove before we would stays here, though nothing more is fetched', async ({ use }) => {
  type Limits = Pick<Card, 'maxAgeMs' | 'maxBytes' | 'relaxedAt'>
  const writtenAt = startTime + 1
  const table: [mine: Limits, theirs: Limits, stays: boolean, retainsSince?: number][] = [
    [{}, {}, false],
    [{}, { maxAgeMs: 60_000 }, true],
    [{}, { maxBytes: 2 ** 20 }, true],
    [{ maxAgeMs: 60_000, maxBytes: 1 }, { maxAgeMs: 60_000, maxBytes: 1 }, false],
    [{}, { relaxedAt: writtenAt + 1 }, true],
    [{}, { relaxedAt: writtenAt }, false],
    [{}, { relaxedAt: writtenAt + 1 }, false, writtenAt + 1],
  ]
  for (const [mine, theirs, stays, retainsSince] of table) {
    const { store, log } = use(await folder().open())
    await log.append(feed(1).many(1))
    const { placement, clock, card, cards, level } = placementOver(store, { keep: 1, retainsSince })
    await placement.carry(topic, 'keeper')
    Object.assign(card, mine)
    cards.set('a' as PeerId, theirs)
    level.push('a' as PeerId)
    clock.pass(lookMs)
    assert.not(placement.isCarried(topic))
    await placement.close()
    assert.is(store.topics().includes(topic), stays, JSON.stringify([mine, theirs]))
  }
})

test('a publisher that is to keep none does not carry what it publishes', async ({ use }) => {
  const { store } = use(await folder().open())
  const { placement, asked } = placementOver(store, { keep: 0 })
  await placement.openLog(topic)
  placement.seekCarriers(topic, ranked.length)
  await placement.openLog(topic)
  assert.equal(
    asked,
    ranked.filter((peer) => peer !== 'me'),
  )
  assert.not(placement.isCarried(topic))
  await placement.close()
})

test('whoever keeps nothing by itself carries a topic when it is asked to', async ({ use }) => {
  const { store } = use(await folder().open())
  const { placement, ask } = placementOver(store, { keep: 0 })
  ask(topic, false)
  await until(() => placement.isCarried(topic))
  await placement.close()
})

test('who joins the carriers of a topic carries it while they ask for that, and then lets go', async ({ use }) => {
  const { store } = use(await folder().open())
  const { placement, clock, level, events, bridge } = placementOver(store)
  level.push(...ranked.slice(0, 3))
  for (let i = 0; i < 5; i++) {
    bridge(topic)
    await until(() => placement.isCarried(topic))
    clock.pass(2 * limits.bridgeAskMs)
  }
  assert.ok(placement.isCarried(topic))
  assert.equal(events, ['carrying'])
  clock.pass(2 * limits.bridgeAskMs)
  assert.not.ok(placement.isCarried(topic))
})

test('keepers are asked for what our card has no room for', async ({ use }) => {
  const { store } = use(await folder().open())
  const { placement, clock, asked, unlisted, level } = placementOver(store)
  await placement.carry(topic, 'carried')
  clock.pass(60_000)
  assert.equal(asked, [])
  unlisted.push(topic)
  clock.pass(60_000)
  assert.equal([...new Set(asked)], ['a', 'b', 'c'])
  asked.length = 0
  level.push(...(['a', 'b', 'c'] as PeerId[]))
  clock.pass(60_000)
  assert.equal(asked, [])
  await placement.close()
})

test('of what there is too much of altogether the largest topic gives its oldest', async ({ use }) => {
  const [segmentBytesMax, bytesMax] = [2_000, 20_000]
  const { store, log: large } = use(await folder(memoryDisk(), segmentBytesMax).open())
  const small = await store.open('small' as TopicName)
  for (const batch of feed(1).many(60)) await large.append([batch])
  await small.append(feed(2, small.topic).many(10))
  const smallBytes = small.bytes
  assert.ok(large.bytes > bytesMax && smallBytes < bytesMax / 4)
  const { placement, clock } = placementOver(store, { bytesMax })
  for (const name of [large.topic, small.topic]) await placement.carry(name, 'carried')
  clock.pass(lookMs)
  await until(() => large.bytes + small.bytes <= bytesMax)
  assert.is(small.bytes, smallBytes)
  assert.ok(large.bytes + small.bytes > bytesMax - 2 * segmentBytesMax, 'and no more than that')
  assert.ok(large.startOffset > 0)
  await placement.close()
})

test('what all topics may have together is not exceeded between two looks', async ({ use }) => {
  const [segmentBytesMax, bytesMax] = [1_000, 20_000]
  const { store } = use(await folder(memoryDisk(), segmentBytesMax).open())
  const { placement } = placementOver(store, { bytesMax })
  const large = await placement.carry(topic, 'carried')
  const small = await placement.carry('small' as TopicName, 'carried')
  await small.append(feed(2, small.topic).many(10))
  const smallBytes = small.bytes
  for (const batch of feed(1).many(100)) {
    await large.append([batch])
    await until(() => large.bytes + small.bytes <= bytesMax + segmentBytesMax)
  }
  assert.is(small.bytes, smallBytes)
  assert.ok(large.startOffset > 0)
  await placement.close()
})

test('a topic gives its oldest as soon as it has more than it may have', async ({ use }) => {
  const [segmentBytesMax, maxBytes] = [2_000, 10_000]
  const { store } = use(await folder(memoryDisk(), segmentBytesMax).open())
  const { placement } = placementOver(store, { retention: { maxBytes } })
  const log = await placement.carry(topic, 'carried')
  for (const batch of feed(1).many(60)) {
    await log.append([batch])
    await until(() => log.bytes <= maxBytes)
  }
  assert.ok(log.startOffset > 0 && log.bytes > maxBytes - 2 * segmentBytesMax)
  await placement.close()
})

test('questions that nobody can wait for any more go, whatever is kept of other topics', async ({ use }) => {
  const place = folder()
  const [asked, other] = ['$requests.sum', 'sum'] as [TopicName, TopicName]
  const before = await place.open()
  for (const name of [asked, other]) {
    const log = await before.store.open(name)
    await log.append([feed(1, name).next(1, 50, place.clock.now() - 2 * 86_400_000)])
  }
  await before.close()
  const { store } = use(await place.open())
  const { placement, clock } = placementOver(store)
  const [questions, records] = [await placement.carry(asked, 'carried'), await placement.carry(other, 'carried')]
  clock.pass(lookMs)
  await until(() => questions.records === 0)
  assert.is(records.records, 1)
  await placement.close()
})

test('a keeper that hears of very many topics at once takes no more than it may', async () => {
  let opened = 0
  const open = async () => {
    opened++
    throw Object.assign(new Error('not for this test'), { code: 'EIO' })
  }
  const { placement, clock, known } = placementOver({ open } as unknown as Store, { keep: ranked.length })
  for (let i = 0; i < limits.topicsMax + 9; i++) known.add(`t${i}` as TopicName)
  clock.pass(2_000)
  await placement.close()
  await until(() => opened >= limits.topicsMax)
  assert.is(opened, limits.topicsMax)
})

test('a deletion that is told while the peer closes starts nothing any more', async ({ use }) => {
  const { store } = use(await folder().open())
  const { placement, clock } = placementOver(store)
  await placement.carry(topic, 'carried')
  const telling = placement.onDeleted()
  await placement.close()
  await telling
  assert.is(clock.timers, 0)
})

test.run()
