/** Finds a smaller plan that still violates the same guarantee, using delta debugging (Zeller 1999). */

import type { RunFailure } from './batch.ts'
import type { FaultEvent } from './fault/kinds.ts'
import type { ConsumerPlan, GatewaysPlan, LogPlan, Plan } from './plan.ts'
import type { RunResult } from './run.ts'

type Outcome = RunResult | RunFailure

export interface ShrinkOptions {
  run(plan: Plan): Promise<Outcome>
  onSmaller?(plan: Plan, tried: number): void
  runsMax?: number
}

export interface Shrunk {
  plan: Plan
  tried: number
}

/** Shrinks a failing plan. Throws if the run of `failing` does not fail. */
export async function shrink(failing: Plan, options: ShrinkOptions): Promise<Shrunk> {
  const { runsMax = 200 } = options
  let plan = failing
  let tried = 1
  const wanted = brokenBy(await options.run(failing))
  if (wanted.size === 0) throw new Error('the run does not fail: there is nothing to shrink')
  const fails = async (candidate: Plan): Promise<boolean> => {
    if (tried >= runsMax) return false
    tried++
    const broken = brokenBy(await options.run(candidate))
    if (![...broken].some((promise) => wanted.has(promise))) return false
    plan = candidate
    options.onSmaller?.(candidate, tried)
    return true
  }
  for (let before = ''; before !== JSON.stringify(plan) && tried < runsMax; ) {
    before = JSON.stringify(plan)
    await fewer(
      () => plan.timeline,
      (timeline) => fails({ ...plan, timeline }),
    )
    await fewer(
      () => plan.workload.readers,
      (readers) => fails({ ...plan, workload: { ...plan.workload, readers } }),
    )
    await fewer(
      () => plan.workload.publishers,
      (publishers) => fails({ ...plan, workload: { ...plan.workload, publishers } }),
    )
    await fewer(
      () => plan.workload.deleters ?? [],
      (deleters) => fails({ ...plan, workload: { ...plan.workload, deleters } }),
    )
    await fewer(
      () => consumersOf(plan),
      (consumers) => fails(withConsumers(plan, new Set(consumers))),
    )
    await fewer(
      () => plan.peers.map(({ name }) => name),
      (names) => fails(withPeers(plan, names)),
    )
    await fails(shorter(plan))
  }
  return { plan, tried }
}

/**
 * Tries to remove halves of the list, then quarters, down to single items. A removal stands if `keeps` returns true.
 */
export async function fewer<T>(list: () => T[], keeps: (rest: T[]) => Promise<boolean>): Promise<void> {
  for (
    let size = Math.ceil(list().length / 2);
    size >= 1 && list().length > 0;
    size = size === 1 ? 0 : Math.ceil(size / 2)
  )
    for (let at = 0; at < list().length; ) {
      const rest = list().filter((_, i) => i < at || i >= at + size)
      if (!(await keeps(rest))) at += size
    }
}

export function withPeers(plan: Plan, names: string[]): Plan {
  const left = new Set(names)
  const peers = plan.peers
    .filter(({ name }) => left.has(name))
    .map((peer, at, all) => {
      const join = peer.join.filter((name) => left.has(name))
      const other = all[at === 0 ? 1 : 0]?.name
      return { ...peer, join: join.length > 0 || other === undefined ? join : [other] }
    })
  const here = ({ peer }: { peer: string }) => left.has(peer)
  const { publishers, readers, hostile, amnesic = [], deleters, logs, kafka, kinds } = plan.workload
  const { groups } = withConsumers(plan, new Set(consumersOf(plan).filter(here))).workload
  return {
    ...plan,
    peers,
    workload: {
      kinds,
      publishers: publishers.filter(here),
      readers: readers.filter(here),
      hostile: hostile.filter((name) => left.has(name)),
      amnesic: amnesic.filter((name) => left.has(name)),
      ...(groups === undefined ? {} : { groups }),
      ...(plan.workload.names && { names: plan.workload.names }),
      ...(plan.workload.gateways && { gateways: withClients(plan.workload.gateways, left) }),
      ...(plan.workload.pulsar && { pulsar: plan.workload.pulsar }),
      ...(plan.workload.mqtt && { mqtt: plan.workload.mqtt }),
      ...(kafka && { kafka: { ...kafka, readers: kafka.readers.filter(here) } }),
      ...(logs === undefined ? {} : { logs: logs.map((log) => withAppenders(log, left)) }),
      ...(deleters === undefined ? {} : { deleters: deleters.filter(here) }),
    },
    timeline: plan.timeline.map((event) => withoutOthers(event, left)).filter((event) => event !== undefined),
  }
}

function withAppenders(log: LogPlan, left: ReadonlySet<string>): LogPlan {
  const writers = log.writers.filter(({ peer }) => left.has(peer))
  const isLeft = (peer: string) => left.has(peer)
  const changes = log.changes?.filter(({ peer }) => left.has(peer)) ?? []
  return { ...log, writers, changes, readers: log.readers.filter(isLeft), members: log.members?.filter(isLeft) ?? [] }
}

function consumersOf({ workload: { groups = [] } }: Plan): ConsumerPlan[] {
  return groups.flatMap(({ consumers }) => consumers)
}

function withConsumers(plan: Plan, left: ReadonlySet<ConsumerPlan>): Plan {
  const groups = plan.workload.groups
    ?.map((group) => ({ ...group, consumers: group.consumers.filter((consumer) => left.has(consumer)) }))
    .filter(({ consumers }) => consumers.length > 0)
  return { ...plan, workload: { ...plan.workload, ...(groups === undefined ? {} : { groups }) } }
}

/**
 * Restricts a fault to the peers in `left`, or returns undefined if the fault affects none of them. This relies on
 * every array in a fault being a list of peer names.
 */
function withoutOthers(event: FaultEvent, left: ReadonlySet<string>): FaultEvent | undefined {
  if ('peer' in event) return left.has(event.peer) ? event : undefined
  const kept = Object.entries(event).map(([field, value]) => [
    field,
    Array.isArray(value) ? value.filter((name) => left.has(name)) : value,
  ])
  return kept.some(([, value]) => Array.isArray(value) && value.length > 0) ? Object.fromEntries(kept) : undefined
}

function shorter(plan: Plan): Plan {
  const needed = Math.max(5_000, ...plan.timeline.map(({ at, forMs }) => at + forMs))
  const safetyMs = Math.min(needed + 1_000, Math.round(plan.safetyMs * 0.8))
  return { ...plan, safetyMs, timeline: plan.timeline.filter(({ at }) => at < safetyMs) }
}

function brokenBy(outcome: Outcome): Set<string> {
  if ('failure' in outcome) return new Set(['failure'])
  return new Set(outcome.violations.map(({ promise }) => promise))
}

/** Keeps only the queues whose clients all run on peers in `left`, because a queue's clients depend on each other. */
function withClients(gateways: GatewaysPlan, left: ReadonlySet<string>): GatewaysPlan {
  const queues = gateways.queues.filter(({ senders, consumers }) =>
    [...senders, ...consumers].every(({ peer }) => left.has(peer)),
  )
  return { ...gateways, queues: left.has(gateways.deadReader) ? queues : [] }
}
