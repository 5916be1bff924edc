/** Turns a scenario file into a plan. */
import type { FaultEvent } from '../fault/kinds.ts'
import type { GroupPlan, PeerPlan, Plan, PublisherPlan, ReaderPlan } from '../plan.ts'
import type { Find, Path, Refs } from './refs.ts'
import { kindsIn, type ScenarioText, type TimelineEntry } from './shape.ts'

export class NoSuchPeer extends Error {
  readonly path: Path

  constructor(path: Path, ref: string, known: readonly string[]) {
    super(`names ${ref}, and there is only ${[...known, 'all'].join(', ')}`)
    this.path = path
  }
}

type FindAt = (refs: Refs, path: Path) => string[]

export function planOf(scenario: ScenarioText): Plan {
  const groups = groupsOf(scenario)
  const peers = peersOf(scenario, groups)
  const find: FindAt = (refs, path) => {
    const names = [refs].flat().flatMap((ref) => {
      if (ref === 'all') return peers.map((peer) => peer.name)
      const found = groups.get(ref) ?? [...groups.values()].flat().filter((member) => member === ref)
      if (found.length === 0) throw new NoSuchPeer(path, ref, [...groups.keys()])
      return found
    })
    return [...new Set(names)]
  }
  const { network, lasts, settles, seed, freshReaders } = scenario
  return {
    seed,
    peers,
    quality: {
      delayMs: network.delay ?? 5,
      jitterMs: network.jitter ?? 20,
      bytesPerSecond: network.bandwidth ?? 10e6,
      ...(network.loss === undefined ? {} : { loss: network.loss }),
    },
    workload: {
      kinds: [],
      publishers: publishersOf(scenario, find),
      readers: readersOf(scenario, find),
      ...(scenario.groups.length === 0 ? {} : { groups: groupPlansOf(scenario, find) }),
      hostile: scenario.hostile === undefined ? [] : find(scenario.hostile, ['hostile']),
      amnesic: scenario.amnesic === undefined ? [] : find(scenario.amnesic, ['amnesic']),
    },
    timeline: scenario.timeline
      .flatMap((entry, at) => eventsOf(entry, (refs, ...path) => find(refs, ['timeline', at, ...path])))
      .map((event) => ({ ...event, forMs: Math.max(0, Math.min(event.forMs, lasts - event.at)) }))
      .sort((a, b) => a.at - b.at),
    safetyMs: lasts,
    livenessMs: settles,
    ...(freshReaders === undefined ? {} : { freshReaders }),
  }
}

function publishersOf({ publish, lasts }: ScenarioText, find: FindAt): PublisherPlan[] {
  return publish.flatMap(({ by, topic, from, until = lasts, every, burst, bytes, confirm, count, keys }, at) =>
    find(by, ['publish', at, 'by']).map((peer) => ({
      peer,
      topic,
      fromMs: from,
      untilMs: Math.min(until, lasts),
      everyMs: every,
      burst,
      bytesMin: bytes.min,
      bytesMax: bytes.max,
      confirm,
      ...(count === undefined ? {} : { count }),
      ...(keys === undefined ? {} : { keys }),
    })),
  )
}

function readersOf({ read }: ScenarioText, find: FindAt): ReaderPlan[] {
  return read.flatMap(({ by, topic, from, name, acks = 1, slow, start, end }, at) =>
    find(by, ['read', at, 'by']).map((peer) => ({
      peer,
      topic,
      from,
      startMs: start,
      ...(name === undefined ? {} : { name, acks }),
      ...(slow === undefined ? {} : { slowMs: slow }),
      ...(end === undefined ? {} : { endMs: end }),
    })),
  )
}

function groupPlansOf({ groups }: ScenarioText, find: FindAt): GroupPlan[] {
  return groups.map(({ by, topic, name, type, from, lease, receives, ...each }, at) => {
    const { concurrency, work, nacks, hangs, extends: extensions, poison, start, drains, away } = each
    return {
      topic,
      name,
      type,
      leaseMs: lease,
      maxReceives: receives,
      from,
      consumers: find(by, ['groups', at, 'by']).map((peer) => ({
        peer,
        startMs: start,
        concurrency,
        workMs: work,
        nacks,
        hangs,
        extends: extensions,
        ...(poison === undefined ? {} : { poison }),
        drains,
        awayMs: away,
      })),
    }
  })
}

function groupsOf({ peers }: ScenarioText): Map<string, string[]> {
  return new Map(
    Object.entries(peers).map(([group, what]) => {
      const count = typeof what === 'number' ? what : what.count
      return [group, Array.from({ length: count }, (_, at) => `${group}-${at}`)]
    }),
  )
}

/** Lists the scenario's peers. Each peer joins the cluster through the first peer and through its predecessor. */
function peersOf({ peers }: ScenarioText, groups: ReadonlyMap<string, string[]>): PeerPlan[] {
  const names = [...groups.values()].flat()
  return [...groups].flatMap(([group, members]) =>
    members.map((name): PeerPlan => {
      const what = peers[group]
      const options = typeof what === 'object' ? what : undefined
      const at = names.indexOf(name)
      const join = at === 0 ? names.slice(1, 2) : [...new Set([names[at - 1] as string, names[0] as string])]
      return {
        name,
        join,
        ...(options?.ephemeral ? { ephemeral: true } : {}),
        ...(options?.guest ? { role: 'guest' as const } : {}),
        ...(options?.zone === undefined ? {} : { zone: options.zone }),
        ...(options?.router ? { router: true } : {}),
        ...(options?.skew === undefined ? {} : { skewMs: options.skew }),
        ...(options?.drift === undefined ? {} : { driftPerMille: options.drift }),
      }
    }),
  )
}

function eventsOf(entry: TimelineEntry, find: Find): FaultEvent[] {
  const [kind] = kindsIn(entry)
  const faultsFor = kind === undefined ? undefined : entry[kind]
  if (kind === undefined || faultsFor === undefined) throw new Error('an entry without a fault was let through')
  return faultsFor((refs, ...path) => find(refs, kind, ...path)).map(
    (fields, i) => ({ at: entry.at + i * entry.stagger, forMs: entry.for, kind, ...fields }) as FaultEvent,
  )
}
