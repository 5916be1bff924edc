/**
 * Simulates hostile peers by corrupting the bytes that an ordinary peer sends. Simulated links are not encrypted, so
 * the corruption reaches everything that a malicious peer could forge: payloads, signed batch heads, presence cards and
 * framing.
 */
import { payloadMark } from '../../payload.ts'
import type { Plan } from '../../plan.ts'
import type { SimNetwork } from '../../world/network.ts'
import { Rng } from '../../world/random.ts'

/**
 * The fractions of messages that get a corrupt byte: in a payload, in the signed data after a topic name, or anywhere.
 */
const payloadShare = 0.2
const signedShare = 0.05
const anywhereShare = 0.002
/** In a batch head, the topic name is followed by about 200 bytes of numbers, hashes and the signature. */
const signedBytes = 220

export function corrupt(network: SimNetwork, { workload: { hostile, publishers }, seed }: Plan): () => void {
  if (hostile.length === 0) return () => undefined
  const names = new Set(hostile)
  const topics = [...new Set(publishers.map(({ topic }) => topic))].map((topic) => Buffer.from(topic))
  const random = new Rng(`${seed}/hostile`)
  network.onSend = (from, _to, bytes) => {
    if (!names.has(from)) return
    const view = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength)
    const payload = view.indexOf(payloadMark)
    const signed = topics.length === 0 ? -1 : view.indexOf(random.pick(topics))
    if (payload >= 0 && random.chance(payloadShare)) flip(bytes, payload, bytes.length, random)
    else if (signed >= 0 && random.chance(signedShare)) flip(bytes, signed, signed + signedBytes, random)
    else if (random.chance(anywhereShare)) flip(bytes, 0, bytes.length, random)
  }
  return () => {
    network.onSend = undefined
  }
}

function flip(bytes: Uint8Array, from: number, end: number, random: Rng): void {
  const to = Math.min(end, bytes.length) - 1
  if (to < from) return
  const at = random.int(from, to)
  bytes[at] = (bytes[at] as number) ^ random.int(1, 255)
}
