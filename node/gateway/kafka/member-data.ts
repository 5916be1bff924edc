/** Reads and writes the subscriptions and assignments that the consumers of a classic group exchange. */
import { partitionKeyOf, placeOf } from '../../broker/logs.ts'
import { readStruct, structBytes } from './codec.ts'
import type { Session } from './session.ts'
import { MalformedRequest, Reader } from './wire.ts'

type Topics = readonly { readonly name: string; readonly partitions: readonly number[] }[]

/** Later versions only add fields. */
const topics = ['[]', { name: 'string', partitions: '[]int32' }] as const
const subscription = { version: 'int16', names: '[]string' } as const
const assignment = { version: 'int16', topics } as const
const userData = { bytes: 'bytes?' } as const

/** `owned` has the partitions that the member still reads. Returns undefined for data in another format. */
export function subscriptionIn(
  session: Session,
  bytes: Buffer,
): { names: readonly string[]; owned: string[] } | undefined {
  const input = new Reader(bytes)
  const head = parsed(() => readStruct(subscription, input))
  const rest = head?.version ? parsed(() => readStruct({ ...userData, topics }, input)) : undefined
  return head && { names: head.names, owned: keysOf(session, rest?.topics ?? []) }
}

/** An assignment is custom if it has user data, as in Kafka Streams, or another format, as in Kafka Connect. */
export function shareIn(session: Session, bytes: Buffer): { partitions: string[]; isCustom: boolean } {
  const input = new Reader(bytes)
  const head = parsed(() => readStruct(assignment, input))
  const isCustom =
    head === undefined ? bytes.length > 0 : Boolean(parsed(() => readStruct(userData, input))?.bytes?.length)
  return { partitions: keysOf(session, head?.topics ?? []), isCustom }
}

export function assignmentOf({ scope }: Session, keys: readonly string[]): Uint8Array[] {
  const named = byTopic(keys).flatMap(({ log, partitions }) => {
    const name = scope.logs.nameOf(log)
    return name === undefined ? [] : { name, partitions }
  })
  return structBytes({ ...assignment, ...userData }, { topics: named })
}

/** Groups partitions by the id of their log. */
export function byTopic(keys: readonly string[]): { log: string; partitions: number[] }[] {
  const places = Map.groupBy(keys.map(placeOf), ({ log }) => log)
  return [...places].map(([log, all]) => ({
    log,
    partitions: all.map(({ partition }) => partition).sort((a, b) => a - b),
  }))
}

function keysOf({ scope }: Session, all: Topics): string[] {
  return all.flatMap(({ name, partitions }) => {
    const log = scope.logs.idOf(name)
    return log === undefined ? [] : partitions.map((partition) => partitionKeyOf(log, partition))
  })
}

function parsed<T>(parse: () => T): T | undefined {
  try {
    return parse()
  } catch (error) {
    if (error instanceof MalformedRequest) return undefined
    throw error
  }
}
