/** Measures the traffic and the processor time of peers that publish nothing. */
import { type Crowd, processorMs } from './crowd.ts'

/** In this time, the peers replace their first cards and disconnect their surplus friends. */
const settleMs = 30_000
/** Covers three random dials of each peer. Renewals are spread evenly over time, so any window sees its share. */
const windowMs = 90_000

export interface IdleFigures {
  bytesPerSecond: number
  busiestBytesPerSecond: number
  processorMsPerSecond: number
  friends: number
}

export async function measureIdle({ world, users }: Crowd): Promise<IdleFigures> {
  await world.sleep(settleMs)
  const sent = new Map<string, number>()
  world.network.onSend = (from, _to, bytes) => sent.set(from, (sent.get(from) ?? 0) + bytes.length)
  const processorBefore = processorMs()
  await world.sleep(windowMs)
  world.network.onSend = undefined
  const seconds = windowMs / 1_000
  return {
    bytesPerSecond: [...sent.values()].reduce((sum, bytes) => sum + bytes, 0) / users.length / seconds,
    busiestBytesPerSecond: Math.max(...sent.values()) / seconds,
    processorMsPerSecond: (processorMs() - processorBefore) / users.length / seconds,
    friends: (2 * world.network.connections().length) / users.length,
  }
}
