/**
 * Encodes the questions that a peer sends to the whole cluster, and the answers, as JSON. Only the format of an answer
 * is validated, not its content.
 */
import { z } from 'zod'
import { limits } from '../../base/limits.ts'
import type { FeedId, MeshPeer, PeerId, RecordSight } from '../../base/types.ts'
import { jsonOf } from '../../base/wire/json.ts'
import { publicKeyOf } from '../../base/wire/key.ts'
import { parseTopic } from '../../base/wire/topic.ts'

export type Question = { about: 'peer' } | { about: 'record'; feed: FeedId; index: number }

// These two schemas throw for an invalid id or name, which discards the whole answer.
const peerId = z.string().transform((text) => {
  publicKeyOf(text as PeerId)
  return text as PeerId
})
const topicName = z.string().transform((text) => parseTopic(text))
const feed = z
  .string()
  .regex(/^[0-9a-f]{32}$/)
  .transform((text) => text as FeedId)
const whole = z.int().min(0)
/** Control characters are not allowed, because answers are printed on terminals. */
const printable = z.string().regex(/^\P{C}*$/u)
const time = z.number().min(0).max(8.64e15)

const question = z.discriminatedUnion('about', [
  z.object({ about: z.literal('peer') }),
  z.object({ about: z.literal('record'), feed, index: whole }),
])

const aboutRecord = z.object({
  topic: topicName,
  publisher: peerId,
  held: z.enum(['here', 'removed']),
  seq: whole.optional(),
  offset: whole.optional(),
  time: time.optional(),
  from: peerId.optional(),
  at: time.optional(),
  way: z.enum(['pushed', 'forwarded', 'fetched', 'repaired']).optional(),
  groups: z
    .array(
      z.object({
        group: printable.max(limits.topicBytesMax),
        holder: peerId.optional(),
        attempts: whole,
        done: z.boolean(),
      }),
    )
    .max(limits.meshTopicsMax),
})

const aboutPeer = z.object({
  name: printable.max(limits.peerNameBytesMax).optional(),
  version: printable.max(64),
  role: z.enum(['peer', 'guest']),
  addresses: z.array(printable.max(256)).max(limits.addressesPerCardMax),
  since: time,
  time,
  friends: z
    .array(
      z.object({
        id: peerId,
        rttMs: z.number().min(0).optional(),
        relay: peerId.optional(),
        batches: whole,
        records: whole,
      }),
    )
    .max(limits.meshFriendsMax),
  topics: z
    .array(
      z.object({
        name: topicName,
        held: z.enum(['carry', 'own']),
        feeds: whole,
        batches: whole,
        records: whole,
        bytes: whole,
      }),
    )
    .max(limits.meshTopicsMax),
  topicCount: whole,
  bytes: z.object({ sent: whole, received: whole, stored: whole }),
  freeBytes: whole.optional(),
})

export function encodeQuestion(asked: Question): Uint8Array {
  return bytesOf(asked)
}

export function decodeQuestion(bytes: Uint8Array): Question | undefined {
  return jsonOf(bytes, question)
}

export function encodeRecord({ peer: _, ...rest }: RecordSight): Uint8Array {
  return bytesOf({ ...rest, groups: rest.groups.slice(0, limits.meshTopicsMax) })
}

export function decodeRecord(peer: PeerId, bytes: Uint8Array): RecordSight | undefined {
  const about = jsonOf(bytes, aboutRecord)
  return about && ({ peer, ...about } as RecordSight)
}

/** Drops topics from the end of the list until the answer fits. */
export function encodePeer({ id: _, ...rest }: MeshPeer): Uint8Array {
  for (let topics = rest.topics; ; topics = topics.slice(0, Math.floor(topics.length / 2))) {
    const bytes = bytesOf({ ...rest, topics })
    if (bytes.length <= limits.surveyAnswerBytesMax || topics.length === 0) return bytes
  }
}

export function decodePeer(id: PeerId, bytes: Uint8Array): MeshPeer | undefined {
  const about = jsonOf(bytes, aboutPeer)
  return about && { id, ...about }
}

function bytesOf(value: object): Uint8Array {
  return Buffer.from(JSON.stringify(value))
}
