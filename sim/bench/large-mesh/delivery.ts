/** Publishes records from random peers, and measures their delay and how often their bodies cross the network. */
import { awaitedElsewhere } from '../../../node/base/tasks.ts'
import type { Crowd } from './crowd.ts'

const recordCount = 200
const recordBytes = 4_096
const gapMs = 25
const patienceMs = 60_000
/** How long to wait for late duplicates. */
const settleMs = 3_000

export interface DeliveryFigures {
  deliveries: number
  p50Ms: number
  p99Ms: number
  /** The bodies that were sent, divided by the bodies that peers stored. The minimum is 1. */
  copies: number
}

export async function measureDelivery(crowd: Crowd): Promise<DeliveryFigures> {
  const { world, users } = crowd
  // Simulated connections are not encrypted, and random bytes do not compress, so the marker is visible on the wire.
  const marker = Buffer.from(world.random.bytes(16))
  const delays: number[] = []
  let [sent, stored, expected] = [0, 0, 0]
  world.network.onSend = (_from, _to, bytes) => {
    sent += occurrences(marker, Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length))
  }
  for (const { machine } of users) machine.onBatch = () => stored++
  const authors = new Map<number, unknown>()
  crowd.onRecord = (value, reader) => {
    const publishedAt = Buffer.from(value).readDoubleBE(marker.length)
    if (authors.get(publishedAt) !== reader) delays.push(world.time.now() - publishedAt)
  }
  const publishes: Promise<unknown>[] = []
  for (let i = 0; i < recordCount; i++) {
    const { machine, topics } = world.random.pick(users)
    const topic = world.random.pick(topics)
    expected += users.filter((user) => user.topics.includes(topic)).length - 1
    const value = Buffer.concat([marker, world.random.bytes(recordBytes - marker.length)])
    value.writeDoubleBE(world.time.now(), marker.length)
    authors.set(world.time.now(), machine)
    const publishing = machine.within(() => machine.peer.topic<Uint8Array>(topic, { codec: 'bytes' }).publish(value))
    publishing.catch(awaitedElsewhere)
    publishes.push(publishing)
    await world.sleep(gapMs)
  }
  await Promise.all(publishes)
  if (!(await world.until(() => delays.length >= expected, patienceMs)))
    throw new Error(`only ${delays.length} of ${expected} records were delivered`)
  await world.sleep(settleMs)
  world.network.onSend = undefined
  delays.sort((a, b) => a - b)
  const percentile = (share: number) => delays[Math.ceil(share * delays.length) - 1] ?? 0
  return { deliveries: delays.length, p50Ms: percentile(0.5), p99Ms: percentile(0.99), copies: sent / stored }
}

function occurrences(marker: Buffer, bytes: Buffer): number {
  let count = 0
  for (let at = bytes.indexOf(marker); at >= 0; at = bytes.indexOf(marker, at + 1)) count++
  return count
}
