/** Generates the random applications of a run. */

import type { PeerPlan, PublisherPlan, ReaderPlan, WorkloadKind, WorkloadPlan } from '../plan.ts'
import { Rng } from '../world/random.ts'
import { drawDeletions } from './deletion/draw.ts'
import { drawGateways } from './gateway/draw.ts'
import { drawGroups } from './group/draw.ts'
import { drawKafka, drawShares } from './kafka/draw.ts'
import { drawLog } from './log/draw.ts'
import { drawMqtt } from './mqtt/draw.ts'
import { drawPulsar } from './pulsar/draw.ts'
import { drawQueue } from './queue/draw.ts'
import { drawRequests } from './request/draw.ts'

interface Drawing {
  seed: number
  random: Rng
  peers: readonly PeerPlan[]
  names: string[]
  safetyMs: number
  plan: WorkloadPlan
}

const MiB = 1024 * 1024

export function drawWorkload(
  seed: number,
  kinds: readonly WorkloadKind[],
  peers: readonly PeerPlan[],
  safetyMs: number,
): WorkloadPlan {
  const drawing: Drawing = {
    seed,
    random: new Rng(`${seed}/workload`),
    peers,
    names: peers.map(({ name }) => name),
    safetyMs,
    plan: { kinds: [...kinds], publishers: [], readers: [], hostile: [], amnesic: [] },
  }
  for (const kind of kinds) draw[kind](drawing)
  wantMore(drawing)
  return drawing.plan
}

/** Makes some publishers request more confirmations than there may be replicas, or even other peers. */
function wantMore({ seed, plan }: Drawing): void {
  for (const publisher of plan.publishers) {
    const random = new Rng(`${seed}/copies/${publisher.topic}/${publisher.peer}`)
    if (publisher.confirm !== 'auto' && random.chance(0.3)) publisher.confirm = random.int(3, 5)
  }
}

const draw: Record<WorkloadKind, (drawing: Drawing) => void> = {
  pubsub: (drawing) => {
    const { random, names } = drawing
    for (const topic of ['news', 'orders', 'ticks'].slice(0, random.int(1, 3))) {
      for (const peer of random.sample(names, random.int(1, 3)))
        publish(drawing, { peer, topic, everyMs: random.int(100, 1_500), bytesMax: random.pick([200, 2_000, 20_000]) })
      for (const peer of random.sample(names, random.int(1, names.length)))
        read(drawing, { peer, topic, from: random.pick(['earliest', 'latest'] as const) })
    }
  },
  bulk: (drawing) => {
    const { random, names, safetyMs } = drawing
    const fromMs = random.int(0, safetyMs >> 1)
    const untilMs = fromMs + (safetyMs >> 2)
    const burst = random.int(20, 200)
    publish(drawing, {
      peer: random.pick(names),
      topic: 'bulk',
      fromMs,
      untilMs,
      everyMs: random.int(5, 20),
      burst,
      bytesMax: 500,
    })
    for (const peer of random.sample(names, random.int(1, 3)))
      read(drawing, {
        peer,
        topic: 'bulk',
        from: 'earliest',
        ...(random.chance(0.3) ? { slowMs: random.int(50, 1_000) } : {}),
      })
  },
  durable: (drawing) => {
    const { random, names, safetyMs } = drawing
    const topic = 'durable'
    for (const peer of random.sample(names, random.int(1, 2)))
      publish(drawing, { peer, topic, everyMs: random.int(100, 1_000), bytesMax: 500 })
    for (const name of ['billing', 'audit'].slice(0, random.int(1, 2))) {
      // The named subscription moves from peer to peer, with either a gap or an overlap between its readers.
      let at = random.int(0, safetyMs >> 3)
      while (at < safetyMs) {
        const until = at + random.int(safetyMs >> 3, safetyMs >> 1)
        const last = until >= safetyMs
        read(drawing, {
          peer: random.pick(names),
          topic,
          name,
          from: 'earliest',
          startMs: at,
          ...(last ? {} : { endMs: until }),
          acks: random.pick([0.5, 0.9, 1]),
        })
        at = last ? safetyMs : Math.max(at + 1, until + random.int(-3_000, 5_000))
      }
    }
  },
  latecomer: (drawing) => {
    const { random, names, safetyMs, plan } = drawing
    const topic = plan.publishers[0]?.topic ?? 'news'
    for (const peer of random.sample(names, 2))
      read(drawing, { peer, topic, from: 'earliest', startMs: random.int(safetyMs >> 1, safetyMs) })
  },
  large: (drawing) => {
    const { random, names } = drawing
    const bytesMax = random.chance(0.15) ? 16 * MiB : 3 * MiB
    publish(drawing, {
      peer: random.pick(names),
      topic: 'large',
      everyMs: random.int(4_000, 15_000),
      bytesMin: 100_000,
      bytesMax,
    })
    for (const peer of random.sample(names, 2)) read(drawing, { peer, topic: 'large', from: 'earliest' })
  },
  hostile: ({ random, names, plan }) => {
    plan.hostile.push(random.pick(names))
  },
  amnesia: (drawing) => {
    const { random, names, plan } = drawing
    const peer = random.pick(names)
    plan.amnesic?.push(peer)
    publish(drawing, { peer, topic: 'news', everyMs: random.int(200, 2_000), bytesMax: random.pick([200, 5_000]) })
  },
  group: ({ seed, names, safetyMs, plan }) => {
    const { groups, publishers } = drawGroups(new Rng(`${seed}/groups`), names, safetyMs)
    plan.groups = [...(plan.groups ?? []), ...groups]
    plan.publishers.push(...publishers)
  },
  queue: (drawing) => queue(drawing, 'tasks'),
  fifo: (drawing) => queue(drawing, 'steps'),
  request: ({ seed, names, safetyMs, plan }) => {
    plan.requests = [drawRequests(new Rng(`${seed}/requests`), names, safetyMs)]
  },
  deletion: ({ seed, names, safetyMs, plan }) => {
    const drawn = drawDeletions(new Rng(`${seed}/deletions`), names, safetyMs)
    plan.publishers.push(...drawn.publishers)
    plan.readers.push(...drawn.readers)
    plan.groups = [...(plan.groups ?? []), ...drawn.groups]
    plan.deleters = drawn.deleters
  },
  log: ({ seed, peers, safetyMs, plan }) => {
    plan.logs = [drawLog(new Rng(`${seed}/log`), peers, safetyMs)]
  },
  // The applications of these five workloads run on every peer, and draw their own habits.
  selectors: () => undefined,
  commits: () => undefined,
  jobs: () => undefined,
  sharing: () => undefined,
  rebalance: () => undefined,
  gateways: ({ seed, names, plan }) => {
    plan.gateways = drawGateways(new Rng(`${seed}/gateways`), names)
  },
  kafka: ({ seed, names, safetyMs, plan }) => {
    plan.kafka = drawKafka(new Rng(`${seed}/kafka`), names, safetyMs)
  },
  shares: ({ seed, names, safetyMs, plan }) => {
    plan.kafka = drawShares(new Rng(`${seed}/shares`), names, safetyMs)
  },
  mqtt: ({ seed, plan }) => {
    plan.mqtt = drawMqtt(new Rng(`${seed}/mqtt`))
  },
  metadata: ({ plan }) => {
    plan.metadata = true
  },
  pulsar: ({ seed, names, plan }) => {
    plan.pulsar = drawPulsar(new Rng(`${seed}/pulsar`), names)
  },
  names: ({ seed, plan }) => {
    const random = new Rng(`${seed}/names`)
    plan.names = {
      logs: ['users', 'locks'].slice(0, random.int(1, 2)),
      everyMs: random.pick([1_000, 3_000]),
      deleteShare: random.pick([0.05, 0.2, 0.5]),
      expectsPeers: random.chance(0.5),
    }
  },
}

function queue({ seed, names, safetyMs, plan }: Drawing, topic: 'tasks' | 'steps'): void {
  const { queue, publishers } = drawQueue(new Rng(`${seed}/${topic}`), topic, names, safetyMs)
  plan.groups = [...(plan.groups ?? []), queue]
  plan.publishers.push(...publishers)
}

function publish(
  { random, safetyMs, plan }: Drawing,
  of: Pick<PublisherPlan, 'peer' | 'topic' | 'everyMs' | 'bytesMax'> & Partial<PublisherPlan>,
): void {
  const confirm = random.chance(0.8) ? 'auto' : random.int(0, 2)
  plan.publishers.push({ fromMs: random.int(0, 2_000), untilMs: safetyMs, burst: 1, bytesMin: 20, confirm, ...of })
}

function read({ random, plan }: Drawing, of: Omit<ReaderPlan, 'startMs'> & Partial<ReaderPlan>): void {
  const taken = plan.readers.some(
    (other) => other.peer === of.peer && other.topic === of.topic && other.name === of.name && of.name !== undefined,
  )
  // A peer allows only one reader per subscription name at a time.
  if (!taken) plan.readers.push({ startMs: random.int(0, 3_000), ...of })
}
