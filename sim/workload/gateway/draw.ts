/** Generates the random queues and clients of the `gateways` workload. */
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
