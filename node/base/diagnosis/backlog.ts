/** Finds the backlogs that are stuck, and says why and who holds them. */
import { limits } from '../limits.ts'
import type { InventoryConsumer, InventoryQueue, InventorySession, InventorySubscription } from '../types.ts'
import { commandText } from '../wire/shell.ts'
import type { Facts } from './facts.ts'
import { capped, durationText, type Finding, many, peerText, risk, wrong } from './finding.ts'
import { sourcesOf } from './link-backlog.ts'
import { pushFindings } from './push.ts'

type Named = { namespace: string; name: string }
type HoldersOf = (consumers: readonly InventoryConsumer[]) => string

const holdersMax = 3

export function backlogFindings({ inventory, links, stuckMs = limits.stuckMs }: Facts): Finding[] {
  if (inventory === undefined) return []
  const { queues, peers } = inventory
  // `link.ts` judges what waits for a link.
  const { ofQueue, ofSubscription, ofSession } = sourcesOf(links)
  const consumed = queues.filter((queue) => queue.isPaused || ofQueue(queue) === undefined)
  const subscriptions = inventory.subscriptions.filter((each) => ofSubscription(each) === undefined)
  const sessions = inventory.sessions.filter((each) => ofSession(each) === undefined)
  const holdersOf: HoldersOf = (consumers) => {
    const most = consumers.toSorted((a, b) => (b.unacknowledged ?? 0) - (a.unacknowledged ?? 0)).slice(0, holdersMax)
    const texts = most.map((each) =>
      consumerText(each, peerText(peers.find(({ id }) => id === each.peer) ?? { id: each.peer })),
    )
    return `${texts.join('; ')}${consumers.length > holdersMax ? `; and ${consumers.length - holdersMax} more` : ''}`
  }
  const isOld = ({ oldestAgeMs }: { oldestAgeMs: number | undefined }) => (oldestAgeMs ?? -1) >= stuckMs
  const oldestFirst = <T extends { oldestAgeMs: number | undefined }>(items: readonly T[]) =>
    items.filter(isOld).sort((a, b) => (b.oldestAgeMs ?? 0) - (a.oldestAgeMs ?? 0))
  const findings = [
    ...queues.flatMap(pushFindings),
    ...oldestFirst(consumed).flatMap((queue) => stuckQueue(queue, holdersOf)),
    ...queues.flatMap(lengthFindings),
    ...queues.flatMap(deadLetterFindings),
    ...subscriptions.flatMap(unattendedGroup),
    ...oldestFirst(subscriptions).flatMap((each) => stuckSubscription(each, holdersOf)),
    ...oldestFirst(sessions).flatMap(stuckSession),
  ]
  return capped(findings, 'inventory')
}

const nameText = ({ namespace, name }: Named) => (namespace === '/' ? name : `${name} in namespace ${namespace}`)
const inNamespace = ({ namespace }: Named) => (namespace === '/' ? [] : ['--namespace', namespace])

function waitingText({
  backlog = 0,
  oldestAgeMs = 0,
}: {
  backlog: number | undefined
  oldestAgeMs: number | undefined
}) {
  return `${many(backlog, 'message')}, the oldest for ${durationText(oldestAgeMs)}`
}

export function consumerText(
  { protocol, name, address, user, prefetch, unacknowledged }: InventoryConsumer,
  peer: string,
): string {
  const who = [`${protocol} consumer`, name, address && `at ${address}`, user && `(user ${user})`, `on peer ${peer}`]
  const holds =
    unacknowledged === undefined ? '' : ` holds ${unacknowledged}${prefetch ? ` with a prefetch of ${prefetch}` : ''}`
  return who.filter(Boolean).join(' ') + holds
}

function stuckQueue(queue: InventoryQueue, holdersOf: HoldersOf): Finding[] {
  const { consumers, rates, inFlight = 0, storedName } = queue
  const has = `Queue ${nameText(queue)} has ${waitingText(queue)}`
  if (queue.holdsDeadLetters && consumers.length === 0) return []
  if (queue.isPaused)
    return [risk('queue-paused', `${has}, and is paused.`, `Run ${commandText('queue resume', [storedName])}.`)]
  if (queue.push !== undefined && queue.push.state !== 'active') return []
  if (rates.acknowledged > 0) {
    if (rates.stored <= 1.1 * rates.acknowledged) return []
    const says = `${has}. It gets ${rates.stored} messages a second, and its consumers finish ${rates.acknowledged}.`
    return [risk('consumers-too-slow', says, 'Start more consumers, or raise their prefetch.')]
  }
  if (consumers.length === 0 && inFlight === 0)
    return [
      risk(
        'no-consumer',
        `${has}, and no consumer.`,
        `Start its consumers. If nobody needs the messages, run ${commandText('queue purge', [storedName])}.`,
      ),
    ]
  if (inFlight === 0)
    return [
      risk(
        'consumer-stuck',
        `${has}, and its consumers take none: ${holdersOf(consumers)}.`,
        'Check their selectors, and that they read from their connections.',
      ),
    ]
  const holders = consumers.length === 0 ? `a client that has left holds ${inFlight}` : holdersOf(consumers)
  return [
    risk(
      'consumer-stuck',
      `${has}, and nothing is being acknowledged: ${holders}.`,
      queue.push === undefined
        ? 'Restart the consumer that holds the messages. They then go to the other consumers.'
        : `Check that ${queue.push.url} answers in time, or raise the push's --concurrency.`,
    ),
  ]
}

function lengthFindings(queue: InventoryQueue): Finding[] {
  const { ready = 0, maxLength } = queue
  if (maxLength === undefined || ready < 0.8 * maxLength) return []
  const says = `Queue ${nameText(queue)} has ${ready} of at most ${maxLength} messages. At the limit, it drops or refuses messages.`
  return [
    risk(
      'queue-full',
      says,
      `Start more consumers, or raise the limit with ${commandText('queue set', [queue.storedName], '--max-length', 'N')}.`,
    ),
  ]
}

function deadLetterFindings(queue: InventoryQueue): Finding[] {
  const { storedName, deadLetterQueue, deadLetters } = queue
  return deadLetters === 0 ? [] : [deadLetterFinding(storedName, deadLetterQueue ?? '', deadLetters)]
}

function deadLetterFinding(queue: string, deadLetterQueue: string, count: number): Finding {
  return risk(
    'dead-letters',
    `Queue ${queue} has ${many(count, 'dead letter')}.`,
    `Inspect the dead letters with ${commandText('sub', [deadLetterQueue], '--from', 'earliest', '--json')}. Fix the cause, then move them back to the queue with ${commandText('queue redrive', [queue])}.`,
  )
}

function unattendedGroup({ kind, name, storedSource, backlog, consumers }: InventorySubscription): Finding[] {
  return kind === 'group' && backlog > 0 && consumers.length === 0
    ? [unattendedFinding(name, storedSource, backlog)]
    : []
}

function unattendedFinding(group: string, topic: string, lag: number): Finding {
  return wrong(
    'nobody-works',
    `Group ${group} on topic ${topic} has no consumer, and ${lag} ${lag === 1 ? 'record is' : 'records are'} waiting.`,
    `Start a consumer, for example with ${commandText('consume', [topic], '--group', group)}.`,
  )
}

function stuckSubscription(each: InventorySubscription, holdersOf: HoldersOf): Finding[] {
  const { kind, name, namespace, source, consumers, acknowledgedPerSecond = 0 } = each
  const [what, on] = [kind === 'subscription' ? 'Subscription' : 'Group', kind === 'log-group' ? 'log' : 'topic']
  const has = `${what} ${name} on ${on} ${nameText({ namespace, name: source })} has ${waitingText(each)}`
  if (acknowledgedPerSecond > 0 || (kind === 'group' && consumers.length === 0)) return []
  if (consumers.length > 0)
    return [
      risk(
        'consumer-stuck',
        `${has}: ${holdersOf(consumers)}.`,
        'If the backlog does not shrink, restart these consumers, or start more.',
      ),
    ]
  const remedy = 'Start its consumers, or delete it if it is no longer needed.'
  return [risk('no-consumer', kind === 'subscription' ? `${has}.` : `${has}, and no consumer.`, remedy)]
}

function stuckSession(session: InventorySession): Finding[] {
  const { name, offlineMs, expiresAt } = session
  if (offlineMs === undefined || expiresAt !== undefined) return []
  const says = `Session ${nameText(session)} has ${waitingText(session)}. It has been offline for ${durationText(offlineMs)}, and never expires.`
  const remedy = `Reconnect its client, or run ${commandText('subject unsubscribe', [name], ...inNamespace(session))}. --mqtt-session-expiry ends such sessions by itself.`
  return [risk('session-abandoned', says, remedy)]
}
