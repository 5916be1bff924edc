/**
 * Stores forwarded messages once and in order, in a log or in a queue. The leader leaves out the messages
 * whose positions it knows, and commits the new positions in the same batch as the other messages.
 */
import { GrapevineError } from '../../base/errors.ts'
import { limits } from '../../base/limits.ts'
import { linkHeaders } from '../../base/message/headers.ts'
import type { TopicName } from '../../base/types.ts'
import { encodeBlock } from '../../base/wire/block.ts'
import type { BlockRecord } from '../../base/wire/block-record.ts'
import { recordSize } from '../../base/wire/body.ts'
import { getOrAdd } from '../../base/wire/maps.ts'
import { logTopicOf } from '../../base/wire/topic.ts'
import type { LogQueues } from '../lending/log-queues.ts'
import { partitionOfKey } from '../log/access/key-hash.ts'
import type { LogEntry } from '../log/catalog/entries.ts'
import type { LogContext } from '../log/context.ts'
import type { Append, LeaderCall, Replica } from '../log/contract.ts'
import type { LogHooks } from '../log/hooks.ts'
import { keyBytesOf } from '../log/state/block-part.ts'
import { isRemoval } from '../topic/compaction-scan.ts'
import { headerOf } from './birth.ts'
import { BornPositions, type Path, type Trail } from './born-positions.ts'
import { preparing, type Store } from './destination.ts'
import type { Outcome } from './forwarder.ts'
import { batchesOf, decodeParcels, encodeParcels, type Parcel, sizeOf } from './parcel.ts'
import { Positions } from './positions.ts'

export interface Depositor {
  /** Names the flow. Each flow has its own positions, so one flow cannot make a destination drop another's messages. */
  readonly name: string
  /** Whether the source sends the messages of each origin in order. */
  readonly isOrdered: boolean
  /** Set if other flows may bring the same records. */
  readonly path?: Path | undefined
}

/** A leader on another peer gets the parcels as `data`. */
const depositCall: LeaderCall<
  Depositor & { parcels?: readonly Parcel[]; data?: Uint8Array[] },
  { count: number; closure?: string }
> = {
  name: 'deposit',
}

const registerPrefix = 'forwarded/'
const birthHeader = Buffer.from(linkHeaders.birth)
const closures: Readonly<Record<string, string>> = { terminated: 'is terminated', disk: 'is low on disk space' }

type Context = LogContext & { readonly queues: LogQueues; readonly hooks: Pick<LogHooks, 'append'> }

export class Deposits {
  readonly #logs: Context
  /** Each leadership appends as one publisher. */
  readonly #publishers = new WeakMap<object, { readonly id: string; next: number }>()

  constructor(logs: Context) {
    this.#logs = logs
    logs.calls.serve(depositCall, (replica, { data, parcels = [], ...depositor }) => {
      return this.#answer(replica, depositor, data?.[0] === undefined ? parcels : decodeParcels(data[0]))
    })
  }

  /** The parcels must have the headers of the queue's rules. */
  inQueue({ name, topic }: { name: TopicName; topic: TopicName }, depositor: Depositor): Store {
    const check = (parcel: Parcel) => {
      recordSize(parcel)
      return this.#checked(name, parcel)
    }
    return preparing(check, (parcels) => this.#deposit(topic, depositor, parcels, `queue ${name}`))
  }

  /**
   * A key chooses its partition, unless the producer chose another among as many partitions. A record without a key
   * keeps the number of its partition, as far as that exists.
   */
  inLog(entry: LogEntry, depositor: Depositor, trail?: Trail): Store {
    const { id, name, partitions } = entry
    const partitionOf = ({ key, exact, birth, partition = 0 }: Parcel) => {
      const bytes = exact === undefined ? key : exact.key === null ? undefined : Buffer.from(exact.key, 'latin1')
      const isPlaced = bytes === undefined || birth?.placedAmong === partitions
      return isPlaced ? (birth?.partition ?? partition) % partitions : partitionOfKey(bytes, entry)
    }
    let last: [origin: string | undefined, named: string] = [undefined, '']
    const check = (parcel: Parcel) => {
      requireBlockSize(parcel)
      // When the log grows, a key moves to a partition that may have later positions of other keys.
      if (last[0] !== parcel.origin) last = [parcel.origin, `${parcel.origin}/${partitions}`]
      const { position, value, key, headers, time, partition, exact, birth } = parcel
      const since = birth && trail?.startOf(birth)
      const named = { origin: last[1], position, value, key, headers, time, partition, exact, birth, since }
      return this.#isTombstone(entry, parcel) ? named : this.#checked(name, named)
    }
    return preparing(check, async (parcels) => {
      const outcomes = await Promise.all(
        Array.from(Map.groupBy(parcels, partitionOf), ([number, part]) =>
          this.#deposit(logTopicOf(id, number), depositor, part, `log ${name}`),
        ),
      )
      const problem = outcomes.find((outcome) => outcome.problem !== undefined)?.problem
      return { count: problem === undefined ? parcels.length : 0, problem }
    })
  }

  #checked(name: TopicName, parcel: Parcel): Parcel | Promise<Parcel> {
    const { gate } = this.#logs.topics
    return (gate.guards(name) && gate.check([name], parcel.value, parcel.headers)?.then(() => parcel)) || parcel
  }

  #isTombstone(entry: LogEntry, { exact, key, value }: Parcel): boolean {
    if (exact !== undefined) return exact.isNull
    const { compact } = this.#logs.backlogs.settingsOf(entry)
    return key !== undefined && !!compact && (value.length === 0 || isRemoval(value, compact))
  }

  async #deposit(topic: TopicName, depositor: Depositor, all: readonly Parcel[], what: string): Promise<Outcome> {
    let stored = 0
    // The headers that were added on the way can make a batch too large.
    for (const { parcels } of batchesOf(all)) {
      const request = (isLocal: boolean) => ({
        ...depositor,
        ...(isLocal ? { parcels } : { data: [encodeParcels(parcels)] }),
      })
      const { count, closure = '' } = await this.#logs.calls.ask(topic, depositCall, request, limits.forwardPatienceMs)
      stored += count
      if (count < parcels.length) return { count: stored, problem: `${what} ${closures[closure] ?? 'is full'}` }
    }
    return { count: stored }
  }

  async #answer(replica: Replica, { name, isOrdered, path }: Depositor, parcels: readonly Parcel[]) {
    const { queues, hooks, entries, me } = this.#logs
    const isQueue = queues.catalog.byTopic.has(replica.topic)
    const leader = isQueue ? queues.leaderOf(replica) : undefined
    await leader?.loaded
    const [{ leadership }, entry] = [replica, entries.ofTopic(replica.topic)]
    if (leadership === undefined || entry === undefined) return undefined
    if (isQueue && !(leader?.isCurrent && leader.isServing)) return undefined

    const register = registerPrefix + name
    const positions = new Positions(replica.registers.get(register)?.value)
    const born = path && new BornPositions(replica.registers, path)
    const fresh = parcels.filter((parcel) => !positions.has(parcel) && !(parcel.birth && born?.has(parcel.birth)))
    let [taken, closure]: [number, string | undefined] = [0, undefined]
    const onTaken = (count: number) => {
      taken = isQueue ? count : fresh.length
      for (const parcel of fresh.slice(0, taken)) {
        positions.add(parcel, isOrdered)
        if (parcel.birth !== undefined) born?.add(parcel.birth, parcel.since ?? parcel.birth.from)
      }
      return new Map([[register, positions.encode()], ...(born?.changes() ?? [])])
    }
    if (fresh.length > 0) {
      const records = isQueue ? fresh : [{ value: this.#blockOf(entry, fresh) }]
      const append = { ...this.#appendOf(leadership, records), hasBlocks: !isQueue, onTaken }
      const onOutcomes: Parameters<LogHooks['append']>[2] = ([first]) => {
        if (first !== undefined && 'closure' in first) closure = first.closure
      }
      if (!hooks.append(replica, append, onOutcomes, me)) return undefined
    }
    // A known position may be uncommitted too.
    await new Promise<void>((resolve) => replica.confirm(resolve))
    const next = fresh[taken]
    return { count: next === undefined ? parcels.length : parcels.indexOf(next), closure }
  }

  #appendOf(leadership: object, records: readonly Append['items'][number]['record'][]): Append {
    const publisher = getOrAdd(this.#publishers, leadership, () => ({
      id: Buffer.from(this.#logs.random.bytes(8)).toString('hex'),
      next: 1,
    }))
    const floor = publisher.next
    const items = records.map(({ value, key, headers }) => ({
      number: publisher.next++,
      record: { value, key, headers },
    }))
    return { publisher: publisher.id, floor, items }
  }

  #blockOf(entry: LogEntry, parcels: readonly Parcel[]): Uint8Array {
    const now = Math.floor(this.#logs.clock.now())
    const bytesOf = (text: string | null) => (text === null ? null : Buffer.from(text, 'latin1'))
    const encoded = new Map<Parcel['headers'], BlockRecord['headers']>()
    const encode = (headers: Parcel['headers']) =>
      Object.entries(headers).map(([name, text]) => [Buffer.from(name), Buffer.from(text)] as const)
    const records = parcels.map((parcel, offset): BlockRecord => {
      const { key, headers, exact, birth, time = now } = parcel
      const value = this.#isTombstone(entry, parcel) ? null : parcel.value
      const shared = getOrAdd(encoded, headers, () => encode(headers))
      const born = birth && Buffer.from(headerOf(birth, { logId: entry.id, time, value }))
      const own = born === undefined ? shared : [...shared, [birthHeader, born] as const]
      return {
        offset,
        time,
        key: exact === undefined ? (key === undefined ? null : keyBytesOf(key)) : bytesOf(exact.key),
        value,
        headers: exact?.headers.length
          ? [...exact.headers.map(([name, text]) => [Buffer.from(name, 'latin1'), bytesOf(text)] as const), ...own]
          : own,
      }
    })
    return encodeBlock(records, { first: 0, next: records.length })
  }
}

/** A character of the key or of a header takes up to three bytes. */
function requireBlockSize(parcel: Parcel): void {
  const [bytes, limitBytes] = [3 * sizeOf(parcel) - 2 * parcel.value.length, limits.recordBytesMax]
  if (bytes <= limitBytes) return
  const sentence = `a forwarded record may have ${limitBytes} bytes, this one has ${bytes}`
  throw new GrapevineError('RecordTooLarge', sentence, { bytes, limitBytes })
}
