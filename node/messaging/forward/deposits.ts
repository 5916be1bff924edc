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
import { partitionIn, SecondPaths, type StartOf } from './second-paths.ts'

export interface Depositor {
  /** Names the flow. Each flow has its own positions, so one flow cannot make a destination drop another's messages. */
  readonly name: string
  /** Whether the source sends the messages of each origin in order. */
  readonly isOrdered: boolean
  /** Set if other flows may bring the same records. */
  readonly path?: Path | undefined
}

/** Complete when the leader has committed the batch. */
interface Answer {
  count: number
  closure?: string
}

/** A leader on another peer gets the parcels as `data`. */
const depositCall: LeaderCall<Depositor & { parcels?: readonly Parcel[]; data?: Uint8Array[] }, Answer> = {
  name: 'deposit',
}

const registerPrefix = 'forwarded/'
const birthHeader = Buffer.from(linkHeaders.birth)
const closures: Readonly<Record<string, string>> = {
  terminated: 'is terminated',
  disk: 'is low on disk space',
  grown: 'has new partitions',
}

type Context = LogContext & { readonly queues: LogQueues; readonly hooks: Pick<LogHooks, 'append'> }

export class Deposits {
  readonly #logs: Context
  readonly #paths: SecondPaths
  /** Each leadership appends as one publisher. */
  readonly #publishers = new WeakMap<object, { readonly id: string; next: number }>()

  constructor(logs: Context, { startOf }: StartOf) {
    this.#logs = logs
    this.#paths = new SecondPaths(logs, { startOf, recordsOf: (entry, parcels) => this.#recordsOf(entry, parcels) })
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

  inLog(entry: LogEntry, depositor: Depositor, trail?: Trail): Store {
    const { id, name, partitions } = entry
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
      const stored = trail && (await this.#paths.storedBeforeGrowth(entry, depositor.name, trail, parcels))
      const others = stored?.size ? parcels.filter((parcel) => !stored.has(parcel)) : parcels
      const groups = Map.groupBy(others, (parcel) => partitionIn(entry, parcel))
      const outcomes = await Promise.all(
        Array.from(groups, ([number, part]) => this.#deposit(logTopicOf(id, number), depositor, part, `log ${name}`)),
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

  async #answer(replica: Replica, depositor: Depositor, parcels: readonly Parcel[]): Promise<Answer | undefined> {
    const { path } = depositor
    const answer = await (path === undefined
      ? this.#append(replica, depositor, parcels, new Set())
      : this.#paths.inTurn(replica, async (entry, copies) => {
          const { leadership } = replica
          // The records could reach a new partition at the same time, by another path.
          if (path.partitions < entry.partitions) return { count: 0, closure: 'grown' }
          const stored = await this.#paths.storedIn(replica, entry, { path, copies }, parcels)
          if (stored === undefined || replica.leadership !== leadership) return undefined
          return this.#append(replica, depositor, parcels, stored)
        }))
    // A known position may be uncommitted too.
    if (answer !== undefined) await new Promise<void>((resolve) => replica.confirm(resolve))
    return answer
  }

  /** Leaves out the parcels that the flow has stored, and those that another path has `stored`. */
  async #append(
    replica: Replica,
    { name, isOrdered, path }: Depositor,
    parcels: readonly Parcel[],
    stored: ReadonlySet<Parcel>,
  ): Promise<Answer | undefined> {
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
    const fresh = parcels.filter((parcel) => !positions.has(parcel) && !stored.has(parcel))
    const answer: Answer = { count: 0 }
    const countUpTo = (taken: number): void => {
      const next = fresh[taken]
      answer.count = next === undefined ? parcels.length : parcels.indexOf(next)
    }
    const onTaken = (count: number) => {
      const taken = isQueue ? count : fresh.length
      countUpTo(taken)
      for (const parcel of fresh.slice(0, taken)) {
        positions.add(parcel, isOrdered)
        if (parcel.birth !== undefined) born?.add(parcel.birth, parcel.since ?? parcel.birth.from)
      }
      return new Map([[register, positions.encode()], ...(born?.changes() ?? [])])
    }
    countUpTo(0)
    if (fresh.length === 0) return answer
    const block = () => encodeBlock(this.#recordsOf(entry, fresh), { first: 0, next: fresh.length })
    const append = {
      ...this.#appendOf(leadership, isQueue ? fresh : [{ value: block() }]),
      hasBlocks: !isQueue,
      onTaken,
    }
    const onOutcomes: Parameters<LogHooks['append']>[2] = ([first]) => {
      if (first !== undefined && 'closure' in first) answer.closure = first.closure
    }
    return hooks.append(replica, append, onOutcomes, me) ? answer : undefined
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

  #recordsOf(entry: LogEntry, parcels: readonly Parcel[]): BlockRecord[] {
    const now = Math.floor(this.#logs.clock.now())
    const bytesOf = (text: string | null) => (text === null ? null : Buffer.from(text, 'latin1'))
    const encoded = new Map<Parcel['headers'], BlockRecord['headers']>()
    const encode = (headers: Parcel['headers']) =>
      Object.entries(headers).map(([name, text]) => [Buffer.from(name), Buffer.from(text)] as const)
    return parcels.map((parcel, offset): BlockRecord => {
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
  }
}

/** A character of the key or of a header takes up to three bytes. */
function requireBlockSize(parcel: Parcel): void {
  const [bytes, limitBytes] = [3 * sizeOf(parcel) - 2 * parcel.value.length, limits.recordBytesMax]
  if (bytes <= limitBytes) return
  const sentence = `a forwarded record may have ${limitBytes} bytes, this one has ${bytes}`
  throw new GrapevineError('RecordTooLarge', sentence, { bytes, limitBytes })
}
