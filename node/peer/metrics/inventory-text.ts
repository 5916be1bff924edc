/** Renders the inventory as gauges. It writes the text itself, because thousands of queues give many series. */
import { isStuck, type LinkSources, sourcesOf, totalsOf } from '../../base/diagnosis/link-backlog.ts'
import { limits } from '../../base/limits.ts'
import type { Snapshot } from '../../base/ports.ts'

type Sample = readonly [labels: Readonly<Record<string, string>>, value: number | boolean | undefined]

/** Returns the labels and the values of each item. An undefined value is unknown, and has no series. */
function family<T>(items: readonly T[], labelsOf: (item: T) => Sample[0]) {
  const labels = items.map((item) => textOf(labelsOf(item)))
  return (name: string, help: string, samplesOf: (item: T) => Sample[1] | Sample[]): string => {
    const lines = [`# HELP grapevine_${name} ${help}`, `# TYPE grapevine_${name} gauge`]
    for (const [at, item] of items.entries()) {
      const samples = samplesOf(item)
      for (const [more, value] of Array.isArray(samples) ? samples : [[{}, samples] as Sample]) {
        const all = [labels[at], textOf(more)].filter(Boolean).join(',')
        if (value !== undefined) lines.push(`grapevine_${name}${all && `{${all}}`} ${Number(value)}`)
      }
    }
    return `${lines.join('\n')}\n`
  }
}

function textOf(labels: Sample[0]): string {
  const escaped = (value: string) => value.replace(/[\\"\n]/g, (found) => (found === '\n' ? '\\n' : `\\${found}`))
  return Object.entries(labels)
    .map(([name, value]) => `${name}="${escaped(value)}"`)
    .join(',')
}

const by = (label: string, values: object): Sample[] =>
  Object.entries(values).map(([name, value]) => [{ [label]: name }, value])

const ageOf = ({ backlog, oldestAgeMs }: { backlog: number | undefined; oldestAgeMs: number | undefined }) =>
  backlog === undefined ? undefined : (oldestAgeMs ?? 0) / 1_000

export function inventoryText({ inventory, links, status }: Snapshot): string {
  // The subscriptions and sessions of links appear only in the links' series, or an offline site would raise alerts.
  const sources = sourcesOf(links)
  const subscriptions = inventory.subscriptions.filter((each) => sources.ofSubscription(each) === undefined)
  const sessions = inventory.sessions.filter((each) => sources.ofSession(each) === undefined)
  return [
    ...queueText(inventory, sources),
    ...logText({ ...inventory, subscriptions }),
    ...sessionText({ ...inventory, sessions }),
    ...linkText(links),
    ...peerText(inventory, status.id),
  ].join('\n')
}

function queueText({ queues }: Snapshot['inventory'], { ofQueue }: LinkSources): string[] {
  // Most temporary queues have random names and are empty.
  const shown = queues.filter(({ isTemporary, backlog }) => !isTemporary || backlog !== 0)
  const gauge = family(shown, ({ storedName }) => ({ queue: storedName }))
  return [
    gauge('queue_records', 'Messages of a queue, by state', ({ ready, inFlight, delayed }) =>
      by('state', { ready, in_flight: inFlight, delayed }),
    ),
    gauge('queue_oldest_age_seconds', 'Age of the oldest message of a queue that is due', ageOf),
    gauge('queue_consumers', 'Consumers of a queue', ({ consumers }) => consumers.length),
    gauge('queue_copies', 'Running replicas of a queue', ({ copies }) => copies),
    gauge('queue_rate', 'Messages per second, by event', ({ rates }) => by('event', rates)),
    gauge('queue_dead_letters', 'Messages of a queue in its dead-letter queue', ({ deadLetters }) => deadLetters),
    gauge('queue_max_length', 'The length limit of a queue', ({ maxLength }) => maxLength),
    gauge('queue_holds_dead_letters', '1 for a dead-letter queue', (queue) => queue.holdsDeadLetters || undefined),
    gauge('queue_linked', '1 if a link forwards a queue', (queue) => ofQueue(queue) !== undefined || undefined),
    gauge('queue_offline', '1 if a queue has no majority', (queue) =>
      queue.isTemporary ? undefined : queue.isOffline,
    ),
  ]
}

function logText({ logs, subscriptions }: Snapshot['inventory']): string[] {
  const log = family(logs, ({ storedName }) => ({ log: storedName }))
  const ofKind = (kind: string, source: string, name: string) =>
    family(
      subscriptions.filter((each) => each.kind === kind),
      (each) => ({ [source]: each.storedSource, [name]: each.name }),
    )
  const [group, logGroup] = [ofKind('group', 'topic', 'group'), ofKind('log-group', 'log', 'group')]
  const named = ofKind('subscription', 'topic', 'subscription')
  return [
    log('log_records', 'Records of a log', ({ records }) => records),
    log('log_bytes', 'Size of one replica of a log', ({ bytes }) => bytes),
    log('log_copies', 'Running replicas of the partition with the fewest', ({ copies }) => copies),
    log('log_offline_partitions', 'Partitions without a leader', ({ offlinePartitions }) => offlinePartitions),
    log('log_rate', 'Records per second, by event', ({ rates }) => by('event', rates)),
    logGroup('log_group_lag_records', 'Unacknowledged records of a group on a log', ({ backlog }) => backlog),
    logGroup('log_group_oldest_age_seconds', 'Age of the oldest unacknowledged record of a group on a log', ageOf),
    logGroup('log_group_members', 'Consumers of a group on a log', ({ consumers }) => consumers.length),
    group('group_lag_records', 'Unacknowledged records of a group on a topic', ({ backlog }) => backlog),
    group('group_oldest_age_seconds', 'Age of the oldest unacknowledged record of a group on a topic', ageOf),
    group('group_members', 'Members of a group on a topic', ({ consumers }) => consumers.length),
    named('subscription_lag_records', 'Unacknowledged records of a named subscription', ({ backlog }) => backlog),
    named('subscription_oldest_age_seconds', 'Age of the oldest unacknowledged record of a named subscription', ageOf),
  ]
}

function sessionText({ sessions }: Snapshot['inventory']): string[] {
  const waiting = sessions.filter(({ backlog = 0 }) => backlog > 0)
  const largest = waiting.sort((a, b) => (b.backlog ?? 0) - (a.backlog ?? 0)).slice(0, limits.metricsTopicsMax)
  const gauge = family(largest, ({ namespace, name }) => ({ vhost: namespace, session: name }))
  return [
    gauge('session_backlog_records', 'Messages that wait for a durable session', ({ backlog }) => backlog),
    gauge('session_oldest_age_seconds', 'Age of the oldest message that waits for a durable session', ageOf),
  ]
}

function linkText(links: Snapshot['links']): string[] {
  const link = family(links, ({ name }) => ({ link: name }))
  const directions = links.flatMap(({ name, flows }) =>
    Array.from(
      Map.groupBy(flows, ({ direction }) => direction),
      ([direction, own]) => ({ name, direction, ...totalsOf(own) }),
    ),
  )
  const gauge = family(directions, ({ name, direction }) => ({ link: name, direction }))
  return [
    link('link_state', '1 for the state of a link: connected, offline, invited or refused', ({ role, state }) => [
      [{ role, state }, 1],
    ]),
    link('link_stuck', '1 if a link is refused, is used by two sites, or has a blocked flow', isStuck),
    gauge('link_backlog_records', 'Messages that wait for a link', ({ backlog }) => backlog),
    gauge('link_oldest_age_seconds', 'Age of the oldest message that waits for a link', ageOf),
    gauge('link_missed_records', 'Records of logs that retention removed before a link sent them', (totals) =>
      totals.backlog === undefined ? undefined : (totals.missed ?? 0),
    ),
  ]
}

function peerText({ peers, quotas }: Snapshot['inventory'], me: string): string[] {
  const own = family(
    peers.filter(({ id }) => id === me),
    () => ({}),
  )
  const member = family(peers, ({ id, name = '' }) => ({ peer: id, name }))
  const quota = family(quotas, ({ kind, name, limit }) => ({ kind, name, limit }))
  return [
    member('peer_up', '0 if a member of the cluster is down', ({ state }) => state !== 'down'),
    member('peer_blocked', '1 if a peer blocks publishers, by reason', ({ state, blockedBy }) =>
      state === 'running' ? by('reason', { disk: blockedBy === 'disk', memory: blockedBy === 'memory' }) : [],
    ),
    own('disk_free_bytes', 'Free space on the disk of the data directory', ({ disk }) => disk?.freeBytes),
    own('disk_watermark_bytes', 'Publishers are blocked below this free space', ({ disk }) => disk?.freeBytesMin),
    own('resource_used', 'Use of a resource that can run out', ({ resources }) =>
      resources.map(({ name, used }) => [{ resource: name }, used]),
    ),
    own('resource_limit', 'Limit of a resource that can run out', ({ resources }) =>
      resources.map(({ name, max }) => [{ resource: name }, max]),
    ),
    own('expiry_timestamp_seconds', 'When a certificate or an invite expires', ({ expiries }) =>
      expiries.map(({ kind, name, at }) => [{ kind, name }, Math.floor(at / 1_000)]),
    ),
    quota('quota_used', 'Use of a quota', ({ used }) => used),
    quota('quota_limit', 'Limit of a quota', ({ max }) => max),
  ]
}
