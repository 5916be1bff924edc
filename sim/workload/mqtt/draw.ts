/** Generates the random clients of the `mqtt` workload. */
import type { Rng } from '../../world/random.ts'

export interface MqttPlan {
  publishers: { qos: 1 | 2; everyMs: number; burst: number }[]
  subscribers: { qos: 1 | 2; receiveMaximum: number }[]
  /** The fraction of packets after which a client drops its connection, and continues on another peer. */
  impatience: number
}

export function drawMqtt(random: Rng): MqttPlan {
  const levels = [1, 2, 2] as const
  return {
    publishers: levels.map((qos) => ({ qos, everyMs: random.pick([400, 1_000]), burst: random.pick([1, 4]) })),
    subscribers: levels.map((qos) => ({ qos, receiveMaximum: random.pick([1, 5, 100]) })),
    impatience: random.pick([0, 0.01, 0.05]),
  }
}
