/**
 * Measures delivery latency as the cluster grows. The cluster is simulated, so that peers do not compete for a CPU and
 * only the number of hops matters.
 */
import type { SimPeer } from '../../world/peer.ts'
import { World } from '../../world/world.ts'
import type { Comparison, Figure } from '../compare.ts'
import { medianOf } from '../rounds.ts'

const topicName = 'bench'
const recordBytes = 1_024
const everyMs = 500
const settleMs = 20_000
const lateMsMax = 60_000
const quality = { delayMs: 20, jitterMs: 5, bytesPerSecond: 100e6 }

const sizes = [10, 32, 100, 316] as const
const delay = (size: number) => `to ${size}`
const [growthOfFew, growthOfMany] = ['from 10 to 100', 'from 32 to 316']

export interface SpreadWorkload {
  records: number
}

export const spreadWorkload: SpreadWorkload = { records: 10 }

export function spreadComparison({ records }: SpreadWorkload): Comparison {
  const names = [...sizes.map(delay), growthOfFew, growthOfMany]
  let seed = 0
  return {
    name: 'spread',
    title: `Time until the last of ${sizes.join(', ')} simulated peers has a record, over links of 20 to 25 ms`,
    figures: names.map((name): Figure => ({ name, unit: ' ms', better: 'less' })),
    systems: ['grapevine'],
    isCold: true,
    aims: [
      // The hops grow logarithmically if going from 32 to 316 peers adds as much time as going from 10 to 100.
      { of: 'grapevine', figure: growthOfMany, to: 'grapevine', toFigure: growthOfFew, ratio: 1.3 },
      // This target is stricter than the previous one, because in the smallest cluster all peers are one hop apart.
      {
        of: 'grapevine',
        figure: delay(100),
        to: 'grapevine',
        toFigure: delay(10),
        ratio: Math.log(100) / Math.log(10),
      },
    ],
    async turn() {
      seed++
      const delays: number[] = []
      for (const size of sizes) delays.push(await slowest(size, records, seed))
      const [to10, to32, to100, to316] = delays as [number, number, number, number]
      return {
        figures: {
          ...Object.fromEntries(sizes.map((size, i) => [delay(size), delays[i] as number])),
          [growthOfFew]: to100 - to10,
          [growthOfMany]: to316 - to32,
        },
        beside: `world ${seed}`,
      }
    },
  }
}

async function slowest(size: number, records: number, seed: number): Promise<number> {
  const world = new World({ seed, quality })
  return world.run(async () => {
    for (let i = 0; i < size; i++) {
      const known = world.peers[i >> 1]
      await world.addPeer({ carry: [topicName], ...(known && { join: [known] }) }).start()
    }
    const [author, ...others] = world.peers as [SimPeer, ...SimPeer[]]
    const sentAt = new Float64Array(records)
    const delays = Array.from({ length: records }, (): number[] => [])
    const failed: unknown[] = []
    const listen = async ({ peer }: SimPeer) => {
      const subscription = peer.topic<Uint8Array>(topicName, { codec: 'bytes' }).subscribe()
      for await (const { value } of subscription) {
        const number = value[0] as number
        delays[number]?.push(world.time.now() - (sentAt[number] as number))
      }
    }
    for (const peer of others) peer.within(() => void listen(peer).catch((error) => failed.push(error)))
    await world.sleep(settleMs)

    for (let number = 0; number < records; number++) {
      sentAt[number] = world.time.now()
      const value = new Uint8Array(recordBytes).fill(number)
      await author.within(() => author.peer.topic(topicName, { codec: 'bytes' }).publish(value, { confirm: 0 }))
      await world.sleep(everyMs)
    }
    const hasAll = () => delays.every((each) => each.length === others.length)
    if (!(await world.until(hasAll, lateMsMax))) throw new Error(`not all of ${size} got all`, { cause: failed[0] })
    return medianOf(delays.map((each) => Math.max(...each)))
  })
}
