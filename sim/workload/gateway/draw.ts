/** Generates the random queues and clients of the `gateways` workload. */

import type { Span } from '../../fault/draw.ts'
import type { FaultEvent } from '../../fault/kinds.ts'
import type { GatewayConsumerPlan, GatewayQueuePlan, GatewaysPlan } from '../../plan.ts'
import type { Rng } from '../../world/random.ts'

export const deadQueue = 'dead'

export function drawGateways(random: Rng, peers: readonly string[]): GatewaysPlan {
  const consumer = (more: Partial<GatewayConsumerPlan> = {}): GatewayConsumerPlan => ({
    peer: random.pick(peers),
    protocol: 'amqp',
    habit: 'steady',
    prefetch: random.pick([0, 1, 5, 1_000]),
    ...more,
  })
  const anyProtocol = () => random.pick(['amqp', 'amqp', 'sqs'] as const)
  const mixed = () => consumer({ protocol: anyProtocol() })
  const guests = () =>
    random.sample(['visiting', 'busy'] as const, random.int(0, 2)).map((habit) => consumer({ habit }))
  const limit = () => ({ maxLength: random.pick([3, 10]), isRefusing: random.chance(0.5) })
  const kinds: Record<string, () => Omit<GatewayQueuePlan, 'name' | 'senders'>> = {
    jobs: () => ({ kind: 'durable', consumers: [consumer(), mixed(), ...guests()] }),
    delayed: () => ({ kind: 'durable', ttlMs: random.pick([500, 8_000]), consumers: [] }),
    bounded: () => ({ kind: 'durable', ...limit(), consumers: [consumer({ prefetch: 1 })] }),
    leased: () => ({
      kind: 'durable',
      ...(random.chance(0.5) ? { unusedMs: 4_000 } : { autoDelete: true }),
      consumers: [consumer(), consumer({ habit: 'visiting' })],
    }),
    sole: () => ({ kind: 'durable', isExclusive: true, consumers: [consumer(), consumer()] }),
    live: () => ({ kind: 'temporary', ...(random.chance(0.5) && limit()), consumers: [consumer(), ...guests()] }),
    tasks: () => ({ kind: 'sqs', consumers: [consumer({ protocol: 'sqs' }), mixed()] }),
  }
  const queues = random.sample(Object.entries(kinds), 2).map(([name, draw]): GatewayQueuePlan => {
    const queue = draw()
    const senders = random.sample(peers, 2).map((peer) => ({
      peer,
      protocol: queue.kind === 'temporary' ? ('amqp' as const) : anyProtocol(),
      everyMs: random.pick([400, 1_500]),
      backlog: random.pick([1, 12, 12, 24]),
      bytes: random.pick([20, 20, 100_000]),
    }))
    return { name, ...queue, senders }
  })
  return { queues, deadReader: random.pick(peers), isInternal: random.chance(0.5) }
}

/**
 * In half of the runs, replaces one queue by a quorum or FIFO queue. Returns a network partition that isolates one of
 * its senders and consumers for over 20 s, or for as long as the run allows. A peer needs 15 s to give up on the rest.
 */
export function addStrictQueue(random: Rng, { queues }: GatewaysPlan, { names, safetyMs }: Span): FaultEvent[] {
  if (random.chance(0.5) || names.length < 3) return []
  const kind = random.pick(['quorum', 'fifo'] as const)
  const peers = random.sample(names, 2)
  const protocol = () => (kind === 'fifo' ? 'sqs' : random.pick(['amqp', 'amqp', 'sqs'] as const))
  queues[0] = {
    name: kind === 'fifo' ? 'steps.fifo' : 'votes',
    kind,
    senders: peers.map((peer) => ({ peer, protocol: protocol(), everyMs: 800, backlog: 12, bytes: 20 })),
    consumers: peers.map((peer) => ({ peer, protocol: protocol(), habit: 'steady', prefetch: random.pick([1, 5]) })),
  }
  const earliest = Math.min(3_000, safetyMs >> 1)
  const forMs = Math.min(random.int(21_000, 30_000), safetyMs - earliest)
  const [a, b] = [peers.slice(0, 1), names.filter((name) => name !== peers[0])]
  return [{ kind: 'partition', shape: 'one', at: random.int(earliest, safetyMs - forMs), forMs, a, b }]
}
