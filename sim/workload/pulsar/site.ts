/** What the clients of the `pulsar` workload share. */
import type { History } from '../../history.ts'
import type { Plan } from '../../plan.ts'
import type { Rng } from '../../world/random.ts'
import type { World } from '../../world/world.ts'
import type { Broker } from '../kafka/connection.ts'
import { PulsarConnection, type PulsarEvents } from './connection.ts'

export interface Site {
  readonly world: World
  readonly history: History
  readonly plan: Plan
  /** The latest gateway of each peer. */
  readonly brokers: ReadonlyMap<string, Broker>
}

/** Waits for a moment, and connects to the peer `home` if it runs, or else to any running peer. */
export async function connect(
  { world, brokers }: Site,
  random: Rng,
  events: PulsarEvents,
  home?: string,
): Promise<PulsarConnection> {
  for (;;) {
    await world.sleep(random.pick([10, 500]))
    const running = [...brokers.values()].filter((broker) => broker.isUp())
    if (running.length === 0) continue
    return new PulsarConnection(running.find(({ host }) => host.name === home) ?? random.pick(running), random, events)
  }
}
