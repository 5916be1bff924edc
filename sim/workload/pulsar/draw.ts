/** Generates the random clients of the `pulsar` workload. */
import type { Span } from '../../fault/draw.ts'
import type { FaultEvent } from '../../fault/kinds.ts'
import type { Rng } from '../../world/random.ts'

export interface PulsarPlan {
  /** The peer that `drawIsolation` cuts off. */
  exposed: string
  /** A producer starts at its `home`, if any. It gives up its connection when a receipt has taken `patienceMs`. */
  producers: { everyMs: number; patienceMs: number; home?: string }[]
  /** The consumers of one shared subscription. Each returns the share `nacks` of its messages. */
  consumers: { nacks: number; holdMsMax: number }[]
}

export function drawPulsar(random: Rng, peers: readonly string[]): PulsarPlan {
  const exposed = random.pick(peers)
  return {
    exposed,
    producers: [
      { everyMs: 100, patienceMs: 60_000, home: exposed },
      { everyMs: 500, patienceMs: random.pick([1_500, 3_000]), home: exposed },
      { everyMs: 500, patienceMs: 60_000 },
      { everyMs: 500, patienceMs: random.pick([300, 1_500]) },
    ],
    consumers: [0.7, 0.5, 0].map((nacks) => ({ nacks, holdMsMax: nacks === 0 ? 8_000 : random.pick([50, 500]) })),
  }
}

/** Replaces `limits.confirmTimeoutMs`, so that entries can time out in a short run. */
export const pulsarTimeoutMs = 5_000

/** In most runs, cuts one peer off until its producers' oldest entries have timed out, while later entries wait. */
export function drawIsolation(random: Rng, { exposed }: PulsarPlan, { names, safetyMs }: Span): FaultEvent[] {
  if (random.chance(0.25) || names.length < 3) return []
  const forMs = Math.min(pulsarTimeoutMs + random.int(200, 700), safetyMs >> 1)
  const at = random.int(safetyMs >> 2, safetyMs >> 1)
  const [a, b] = [[exposed], names.filter((name) => name !== exposed)]
  // A long network partition breaks the connections, which loses the data that they hold.
  return [
    { kind: 'partition', shape: 'one', at, forMs, a, b },
    { kind: 'reset', at: at + forMs - 1, forMs: 0, a, b },
  ]
}
