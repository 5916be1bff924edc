/** Generates the random clients of the `pulsar` workload. */
import type { Rng } from '../../world/random.ts'

export interface PulsarPlan {
  /** A producer gives up its connection when a receipt has taken `patienceMs`. */
  producers: { everyMs: number; patienceMs: number }[]
  /** The consumers of one shared subscription. Each returns the share `nacks` of its messages. */
  consumers: { nacks: number; holdMsMax: number }[]
}

export function drawPulsar(random: Rng): PulsarPlan {
  return {
    producers: [60_000, 60_000, random.pick([300, 1_500]), 3_000].map((patienceMs) => ({
      everyMs: random.pick([200, 500]),
      patienceMs,
    })),
    consumers: [0.7, 0.5, 0].map((nacks) => ({ nacks, holdMsMax: nacks === 0 ? 8_000 : random.pick([50, 500]) })),
  }
}
