/** The objects that the parts of one connection share, and the data that the gateway stores with a session. */
import { z } from 'zod'
import type { Scope } from '../../broker/scope.ts'
import type { Session, SessionReading } from '../../broker/subjects.ts'
import type { ClientConnection } from '../kit/connection.ts'
import type { PacketWriter } from './writer.ts'

export interface Link {
  readonly client: ClientConnection
  readonly writer: PacketWriter
  readonly scope: Scope
  readonly session: Session
  readonly reading: SessionReading
  readonly clientId: string
  /** Set in RabbitMQ's dialect. `feedSubjects` makes all peers copy the messages of `amq.topic` to subjects. */
  readonly exchange: { feedSubjects(): Promise<void> } | undefined
  /** Closes the connection, and tells an MQTT 5 client why. */
  fail(error: unknown): void
  /** Whether the peer has ended the connection, and ignores its remaining packets. */
  hasFailed(): boolean
}

const qos = z.literal([0, 1, 2])

const storedState = z.object({
  /** The packets that the client has not completed. `message` is absent once only the release of the id remains. */
  sent: z.array(
    z.object({
      id: z.int(),
      message: z.string().optional(),
      qos,
      retain: z.boolean(),
      subscriptionIds: z.array(z.int()),
    }),
  ),
  /** The client's QoS 2 packets that it has not released. */
  received: z.array(
    z.object({ id: z.int(), dedupId: z.string().optional(), checksum: z.number(), isStored: z.boolean() }),
  ),
  shares: z.array(z.object({ topic: z.string(), qos, tag: z.int() })),
})
export type StoredState = z.infer<typeof storedState>

const empty: StoredState = { sent: [], received: [], shares: [] }

export function stateOf({ resumed }: Session): StoredState {
  return resumed === undefined ? empty : (storedState.safeParse(resumed.state).data ?? empty)
}

/** Packs the options of a subscription that only the gateway reads into the `tag` of its filter. */
export function tagOf(subscriptionId: number, keepsRetain: boolean): number {
  return 2 * subscriptionId + Number(keepsRetain)
}

/** A negative tag has the same options, and marks a filter that the gateway has added. See `routed-filters.ts`. */
export function twinTagOf(tag = 0): number {
  return -1 - tag
}

export function isTwinTag(tag = 0): boolean {
  return tag < 0
}

export function optionsIn(tag = 0): { subscriptionId: number; keepsRetain: boolean } {
  const packed = isTwinTag(tag) ? twinTagOf(tag) : tag
  return { subscriptionId: Math.floor(packed / 2), keepsRetain: packed % 2 === 1 }
}
