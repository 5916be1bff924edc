/** The routes for the stats of topics. Each partition's leader knows its producers and consumers on all peers. */
import type { GroupDescription } from '../../broker/log-groups.ts'
import { ledgerOf } from '../pulsar/ids.ts'
import { policiesOf } from '../pulsar/policies.ts'
import { subscriptionTypes } from '../pulsar/subscription.ts'
import type { Topic } from '../pulsar/topics.ts'
import { type Routes, refuse, unlessGone } from './call.ts'
import { nameIn, partitionsIn, singleIn } from './topics.ts'

type Stats = Readonly<Record<string, unknown>>

const accessModes = {
  shared: 'Shared',
  exclusive: 'Exclusive',
  waiting: 'WaitForExclusive',
  fencing: 'ExclusiveWithFencing',
}
/** Rates are not measured, but programs expect the fields. */
const ratesIn = { msgRateIn: 0, msgThroughputIn: 0 }
const ratesOut = { msgRateOut: 0, msgThroughputOut: 0 }

export function statsRoutes(domain: string): Routes {
  return {
    [`GET ${domain}/*/*/*/stats`]: async (call) => {
      const { full } = nameIn(call, domain)
      const topic = (await partitionsIn(call, domain, 'see')).find(({ name }) => name.full === full)
      return statsOf(topic ?? refuse(404, `Topic ${full} is partitioned: ask for its partitioned stats`))
    },
    [`GET ${domain}/*/*/*/internalStats`]: async (call) => internalStatsOf(await singleIn(call, domain, 'read', 404)),
    [`GET ${domain}/*/*/*/partitioned-stats`]: async (call) => {
      const [{ full }, topics] = [nameIn(call, domain), await partitionsIn(call, domain, 'see')]
      if (topics[0]?.name.full === full) refuse(404, `Partitioned Topic ${full} not found`)
      const all = await Promise.all(topics.map(statsOf))
      const listed = call.query.get('perPartition') === 'false' ? [] : topics
      const partitions = Object.fromEntries(listed.map(({ name }, at) => [name.full, all[at]]))
      return { ...all.reduce(sumOf), metadata: { partitions: topics.length }, partitions }
    },
  }
}

async function statsOf(topic: Topic): Promise<Stats> {
  const { partition } = topic
  const { groups } = partition
  const describe = async (name: string) => {
    const group = await unlessGone(groups.describe(name))
    return group === undefined ? [] : [[name, subscriptionOf(group)] as const]
  }
  const [{ end }, { bytes, backlogBytes }, writers, subscriptions] = await Promise.all([
    partition.bounds(),
    partition.sizes(),
    groups.writers(),
    groups.list().then(async (names) => (await Promise.all(names.map(describe))).flat()),
  ])
  const total = (field: 'msgOutCounter' | 'bytesOutCounter') =>
    subscriptions.reduce((sum, [, each]) => sum + each[field], 0)
  return {
    ...ratesIn,
    ...ratesOut,
    msgInCounter: end,
    msgOutCounter: total('msgOutCounter'),
    bytesOutCounter: total('bytesOutCounter'),
    storageSize: bytes,
    backlogSize: backlogBytes,
    publishers: writers.map(({ name, access, about }) => ({
      ...ratesIn,
      ...clientOf(about),
      producerName: name,
      accessMode: accessModes[access],
    })),
    subscriptions: Object.fromEntries(subscriptions),
    replication: {},
    deduplicationStatus: policiesOf(topic).deduplicates ? 'Enabled' : 'Disabled',
  }
}

/** A topic appears as one ledger, in which each offset is an entry. */
async function internalStatsOf(topic: Topic): Promise<Stats> {
  const { partition } = topic
  const { groups } = partition
  const ledgerId = ledgerOf(topic)
  const cursorOf = async (name: string) => {
    const group = await unlessGone(groups.describe(name))
    return group === undefined ? [] : [[name, { markDeletePosition: `${ledgerId}:${group.next - 1}` }] as const]
  }
  const [{ start, end }, { bytes }, names] = await Promise.all([partition.bounds(), partition.sizes(), groups.list()])
  return {
    entriesAddedCounter: end,
    numberOfEntries: end - start,
    totalSize: bytes,
    lastConfirmedEntry: `${ledgerId}:${end - 1}`,
    ledgers: [{ ledgerId, entries: end - start, size: bytes }],
    cursors: Object.fromEntries((await Promise.all(names.map(cursorOf))).flat()),
  }
}

function subscriptionOf({ mode, isTemporary, lag, delayed, gaps, counts, consumers }: GroupDescription) {
  const hasActive = mode === 'exclusive' || mode === 'failover'
  return {
    ...ratesOut,
    type: mode && subscriptionTypes[mode],
    durable: !isTemporary,
    isDurable: !isTemporary,
    msgBacklog: lag,
    msgBacklogNoDelayed: Math.max(0, lag - delayed),
    msgDelayed: delayed,
    msgOutCounter: counts.lent,
    bytesOutCounter: counts.lentBytes,
    unackedMessages: consumers.reduce((sum, { unacked }) => sum + unacked, 0),
    nonContiguousDeletedMessagesRanges: gaps,
    activeConsumerName: hasActive ? consumers.find(({ isActive }) => isActive)?.terms.name : undefined,
    consumers: consumers.map(({ terms, credit, unacked }) => ({
      ...ratesOut,
      ...clientOf(terms.about),
      consumerName: terms.name,
      availablePermits: Math.max(0, credit),
      unackedMessages: unacked,
      blockedConsumerOnUnackedMsgs: unacked >= terms.unackedMax,
    })),
  }
}

function clientOf({ address, software, since }: Readonly<Record<string, string>> = {}): Stats {
  return { address, clientVersion: software, connectedSince: since && new Date(Number(since)).toJSON() }
}

/** Adds the numbers of two partitions, and joins their lists. Other values come from the first partition with one. */
function sumOf(first: Stats, second: Stats): Stats {
  const sum = new Map(Object.entries(first))
  for (const [field, b] of Object.entries(second)) {
    const a = sum.get(field)
    if (typeof a === 'number') sum.set(field, a + Number(b))
    else if (Array.isArray(a)) sum.set(field, a.concat(b))
    else sum.set(field, typeof a === 'object' ? sumOf(a as Stats, b as Stats) : (a ?? b))
  }
  return Object.fromEntries(sum)
}
