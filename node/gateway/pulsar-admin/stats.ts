/**
 * The routes for the stats of topics. Each partition's leader knows its producers and consumers on all peers, and
 * `LogTraffic` has the counters and rates.
 */
import { type GroupDescription, OffsetSet } from '../../broker/log-groups.ts'
import { LogTraffic } from '../../broker/log-traffic.ts'
import { anybody } from '../../broker/permissions.ts'
import { ledgerOf } from '../pulsar/ids.ts'
import { policiesOf } from '../pulsar/policies.ts'
import { subscriptionTypes } from '../pulsar/subscription.ts'
import type { Topic } from '../pulsar/topics.ts'
import { type Call, type Routes, refuse, unlessGone } from './call.ts'
import { recordsIn } from './messages.ts'
import { positionIn, requireOwnSubscription, subscriptionIn } from './subscriptions.ts'
import { nameIn, partitionsIn, singleIn } from './topics.ts'

type Stats = Readonly<Record<string, unknown>>
type Readings = ReturnType<LogTraffic['sumOf']>

const accessModes = {
  shared: 'Shared',
  exclusive: 'Exclusive',
  waiting: 'WaitForExclusive',
  fencing: 'ExclusiveWithFencing',
}

export function statsRoutes(domain: string): Routes {
  return {
    [`GET ${domain}/*/*/*/stats`]: async (call) => {
      const { full } = nameIn(call, domain)
      const topic =
        (await partitionsIn(call, domain, 'see')).find(({ name }) => name.full === full) ??
        refuse(404, `Topic ${full} is partitioned: ask for its partitioned stats`)
      return statsOf(call, topic, await trafficOf(call, topic))
    },
    [`GET ${domain}/*/*/*/internalStats`]: async (call) => internalStatsOf(await singleIn(call, domain, 'read', 404)),
    [`PUT ${domain}/*/*/*/backlogSize`]: async (call) => {
      const topic = await singleIn(call, domain, 'see')
      const from = await positionIn(call, topic)
      return from === 'latest'
        ? 0
        : topic.partition.bytesFrom(typeof from === 'object' && 'offset' in from ? from.offset : 0)
    },
    [`POST ${domain}/*/*/*/subscription/*/analyzeBacklog`]: async (call) => {
      const topic = await singleIn(call, domain, 'read')
      requireOwnSubscription(call, topic)
      if (call.body !== undefined) refuse(501, 'Only the whole backlog can be analyzed')
      const { lag, next, end } = await topic.partition.groups.describe(subscriptionIn(call))
      const [firstMessageId, lastMessageId] = [next, end - 1].map((offset) =>
        lag > 0 ? `${ledgerOf(topic)}:${offset}` : null,
      )
      // There are no entry filters, so every message is accepted.
      const counts = { entries: lag, messages: lag, filterAcceptedEntries: lag, filterAcceptedMessages: lag }
      return { ...counts, aborted: false, firstMessageId, lastMessageId }
    },
    [`GET ${domain}/*/*/*/partitioned-stats`]: async (call) => {
      const topics = await partitionedIn(call, domain, 'see')
      const traffic = await trafficOf(call, topics[0] as Topic)
      const all = await Promise.all(topics.map((topic) => statsOf(call, topic, traffic)))
      const sum = all.reduce(sumOf)
      const listed = call.options.perPartition === false ? [] : topics
      const partitions = Object.fromEntries(listed.map(({ name }, at) => [name.full, all[at]]))
      const averageMsgSize = Number(sum.msgThroughputIn) / Number(sum.msgRateIn) || 0
      return { ...sum, averageMsgSize, metadata: { partitions: topics.length }, partitions }
    },
    [`GET ${domain}/*/*/*/partitioned-internalStats`]: async (call) => {
      const topics = await partitionedIn(call, domain, 'read')
      const all = await Promise.all(topics.map(async (topic) => [topic.name.full, await internalStatsOf(topic)]))
      return { metadata: { partitions: topics.length }, partitions: Object.fromEntries(all) }
    },
  }
}

async function partitionedIn(call: Call, domain: string, right: 'see' | 'read'): Promise<Topic[]> {
  const [{ full }, topics] = [nameIn(call, domain), await partitionsIn(call, domain, right)]
  return topics[0]?.name.full === full ? refuse(404, `Partitioned Topic ${full} not found`) : topics
}

function trafficOf({ broker }: Call, { log }: Topic): Promise<LogTraffic> {
  return LogTraffic.of(broker.inventory, log.id)
}

async function groupsOf({ partition: { groups } }: Topic): Promise<[string, GroupDescription][]> {
  const describe = async (name: string) => [name, await unlessGone(groups.describe(name))] as const
  const all = await Promise.all((await groups.list()).map(describe))
  return all.flatMap(([name, group]) => (group === undefined ? [] : [[name, group]]))
}

async function statsOf(call: Call, topic: Topic, traffic: LogTraffic): Promise<Stats> {
  const { partition } = topic
  const { groups } = partition
  const [{ bytes, backlogBytes }, writers, described] = await Promise.all([
    partition.sizes(),
    groups.writers(),
    groupsOf(topic),
  ])
  const subscriptions: [string, Stats][] = []
  for (const [name, group] of described) {
    const stats = subscriptionOf(call, topic, traffic, [name, group])
    subscriptions.push([name, { ...stats, earliestMsgPublishTimeInBacklog: await earliestTimeOf(call, topic, group) }])
  }
  const own = traffic.sumOf(groups.flowName())
  const times = subscriptions.map(([, each]) => each.earliestMsgPublishTimeInBacklog)
  return {
    ...inflowOf(own),
    ...outflowOf(own),
    msgInCounter: own('stored').total,
    bytesInCounter: own('storedBytes').total,
    lastPublishTimestamp: Math.floor(own('stored').lastAt),
    storageSize: bytes,
    backlogSize: backlogBytes,
    earliestMsgPublishTimeInBacklogs: times.reduce<number>((a, b) => earlierOf(a, Number(b)), 0),
    publishers: (call.options.excludePublishers ? [] : writers).map(({ id, name, access, about, properties }) => ({
      ...inflowOf(traffic.sumOf(groups.flowName(id ?? ''))),
      ...clientOf(about),
      producerName: name,
      accessMode: accessModes[access],
      metadata: properties ?? {},
    })),
    subscriptions: Object.fromEntries(subscriptions),
    replication: {},
    deduplicationStatus: policiesOf(topic).deduplicates ? 'Enabled' : 'Disabled',
  }
}

function subscriptionOf(
  { options }: Call,
  { partition: { groups } }: Topic,
  traffic: LogTraffic,
  [name, group]: [string, GroupDescription],
): Stats {
  const { mode, isTemporary, lag, delayed, consumers } = group
  const hasActive = mode === 'exclusive' || mode === 'failover'
  const flowNames = isTemporary ? consumers.map(({ id }) => groups.flowName(id)) : []
  const own = traffic.sumOf(groups.groupFlowName(name, group), ...flowNames)
  return {
    ...consumptionOf(own),
    type: mode && subscriptionTypes[mode],
    durable: !isTemporary,
    isDurable: !isTemporary,
    msgBacklog: lag,
    msgBacklogNoDelayed: Math.max(0, lag - delayed),
    msgDelayed: delayed,
    backlogSize: options.subscriptionBacklogSize === false ? -1 : group.backlogBytes,
    msgRateExpired: own('expired').perSecond,
    totalMsgExpired: own('expired').total,
    lastExpireTimestamp: Math.floor(own('expired').lastAt),
    unackedMessages: consumers.reduce((sum, { unacked }) => sum + unacked, 0),
    blockedSubscriptionOnUnackedMsgs: group.isBlocked === true,
    nonContiguousDeletedMessagesRanges: group.gaps,
    activeConsumerName: hasActive ? consumers.find(({ isActive }) => isActive)?.terms.name : undefined,
    subscriptionProperties: group.properties ?? {},
    consumers: (options.excludeConsumers ? [] : consumers).map(({ id, terms, credit, unacked, isBlocked }) => ({
      ...consumptionOf(traffic.sumOf(groups.flowName(id))),
      ...clientOf(terms.about),
      consumerName: terms.name,
      availablePermits: Math.max(0, credit),
      unackedMessages: unacked,
      blockedConsumerOnUnackedMsgs: isBlocked ?? unacked >= terms.unackedMax,
      metadata: terms.properties ?? {},
    })),
  }
}

/** As in Pulsar, the time is 0 unless the client asks for it, and -1 without a backlog. */
async function earliestTimeOf(
  call: Call,
  { scope, log, index }: Topic,
  { open, end }: GroupDescription,
): Promise<number> {
  if (!call.options.getEarliestTimeInBacklog) return 0
  // The stats need no permission to read.
  const partition = call.broker.enter(anybody, scope.namespace).logs.byId(log.id, 'read')?.partition(Math.max(0, index))
  if (partition !== undefined)
    for await (const { time } of recordsIn({ partition }, new OffsetSet(open), end)) return time
  return -1
}

function inflowOf(own: Readings): Stats {
  const [msgRateIn, msgThroughputIn] = [own('stored').perSecond, own('storedBytes').perSecond]
  return { msgRateIn, msgThroughputIn, averageMsgSize: msgThroughputIn / msgRateIn || 0 }
}

function outflowOf(own: Readings): Stats {
  return {
    msgRateOut: own('delivered').perSecond,
    msgThroughputOut: own('deliveredBytes').perSecond,
    msgOutCounter: own('delivered').total,
    bytesOutCounter: own('deliveredBytes').total,
  }
}

function consumptionOf(own: Readings): Stats {
  return {
    ...outflowOf(own),
    msgRateRedeliver: own('redelivered').perSecond,
    messageAckRate: own('acked').perSecond,
    lastConsumedTimestamp: Math.floor(own('delivered').lastAt),
    lastAckedTimestamp: Math.floor(own('acked').lastAt),
  }
}

/** A topic appears as one ledger, in which each offset is an entry. */
async function internalStatsOf(topic: Topic): Promise<Stats> {
  const { partition } = topic
  const ledgerId = ledgerOf(topic)
  const [{ start, end }, { bytes }, groups] = await Promise.all([
    partition.bounds(),
    partition.sizes(),
    groupsOf(topic),
  ])
  const cursorOf = ({ next, gaps }: GroupDescription) => ({
    markDeletePosition: `${ledgerId}:${next - 1}`,
    totalNonContiguousDeletedMessagesRange: gaps,
  })
  return {
    entriesAddedCounter: end,
    numberOfEntries: end - start,
    totalSize: bytes,
    currentLedgerEntries: end - start,
    currentLedgerSize: bytes,
    lastConfirmedEntry: `${ledgerId}:${end - 1}`,
    ledgers: [{ ledgerId, entries: end - start, size: bytes }],
    cursors: Object.fromEntries(groups.map(([name, group]) => [name, cursorOf(group)])),
  }
}

function clientOf({ address, software, since }: Readonly<Record<string, string>> = {}): Stats {
  return { address, clientVersion: software, connectedSince: since && new Date(Number(since)).toJSON() }
}

/** Times of 0 or less mean that there is no time. */
function earlierOf(a: number, b: number): number {
  return a > 0 && b > 0 ? Math.min(a, b) : a > 0 ? a : b
}

/** Adds the numbers of two partitions, and joins their lists. Other values come from the first partition with one. */
function sumOf(first: Stats, second: Stats): Stats {
  const sum = new Map(Object.entries(first))
  for (const [field, b] of Object.entries(second)) {
    const a = sum.get(field)
    if (typeof a === 'number') sum.set(field, numberOf(field, a, Number(b ?? 0)))
    else if (Array.isArray(a)) sum.set(field, a.concat(b))
    else if (typeof a === 'boolean') sum.set(field, a || b)
    else sum.set(field, typeof a === 'object' ? sumOf(a as Stats, b as Stats) : (a ?? b))
  }
  return Object.fromEntries(sum)
}

function numberOf(field: string, a: number, b: number): number {
  if (field.startsWith('earliest')) return earlierOf(a, b)
  return field.endsWith('Timestamp') || a < 0 ? Math.max(a, b) : a + b
}
