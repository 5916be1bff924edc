/** Finds the records that a log has already stored, whichever link brought them and into whichever partition. */
import { Serial } from '../../base/async.ts'
import { limits } from '../../base/limits.ts'
import type { BlockRecord } from '../../base/wire/block-record.ts'
import { getOrAdd, setBounded } from '../../base/wire/maps.ts'
import { logTopicOf } from '../../base/wire/topic.ts'
import { partitionOfKey } from '../log/access/key-hash.ts'
import type { LogEntry } from '../log/catalog/entries.ts'
import type { LogContext } from '../log/context.ts'
import type { LeaderCall, Replica } from '../log/contract.ts'
import { BornCopies } from './born-copies.ts'
import { BornPositions, type Path, type Trail } from './born-positions.ts'
import { batchesOf, decodeParcels, encodeParcels, type Parcel } from './parcel.ts'

interface Options {
  /** Returns the records that the log would store for the parcels. */
  recordsOf(entry: LogEntry, parcels: readonly Parcel[]): BlockRecord[]
  /** Returns the offset of the first record with this or a later time. */
  startOf(copy: Replica, time: Date): Promise<number>
}

export type StartOf = Pick<Options, 'startOf'>

/** Both lists have indexes of the parcels. The partition has neither an `absent` parcel nor a later one. */
const earlierCall: LeaderCall<{ path: Path; data: Uint8Array[] }, { stored: number[]; absent: number[] }> = {
  name: 'born-earlier',
}

/** What the leader of a partition has for the links that lead to it. */
interface Arrivals {
  /** A search takes time, during which no other link may store the same records. */
  readonly turns: Serial
  readonly copies: BornCopies
}

/**
 * A key chooses its partition, unless the producer chose another among as many partitions. A record without a key
 * keeps the number of its partition, as far as that exists.
 */
export function partitionIn(layout: Pick<LogEntry, 'partitions' | 'keyHash'>, parcel: Parcel): number {
  const { key, exact, birth, partition = 0 } = parcel
  const bytes = exact === undefined ? key : exact.key === null ? undefined : Buffer.from(exact.key, 'latin1')
  const isPlaced = bytes === undefined || birth?.placedAmong === layout.partitions
  return isPlaced ? (birth?.partition ?? partition) % layout.partitions : partitionOfKey(bytes, layout)
}

export class SecondPaths {
  readonly #logs: LogContext
  readonly #options: Options
  readonly #arrivals = new WeakMap<object, Arrivals>()

  constructor(logs: LogContext, options: Options) {
    this.#logs = logs
    this.#options = options
    logs.calls.serve(earlierCall, (replica, { path, data: [bytes = new Uint8Array()] }) =>
      this.inTurn(replica, (entry, copies) => this.#answer(replica, entry, { path, copies }, decodeParcels(bytes))),
    )
  }

  /** Runs `act` on a partition's leader. Resolves with undefined if the replica does not lead. */
  async inTurn<T>(replica: Replica, act: (entry: LogEntry, copies: BornCopies) => Promise<T>): Promise<T | undefined> {
    const { leadership, topic } = replica
    const id = this.#logs.entries.ofTopic(topic)?.id
    if (leadership === undefined || id === undefined) return undefined
    const create = (): Arrivals => ({ turns: new Serial(), copies: new BornCopies(replica, id) })
    const { turns, copies } = getOrAdd(this.#arrivals, leadership, create)
    return turns.run(async () => {
      const entry = this.#logs.entries.ofTopic(topic)
      return entry === undefined || replica.leadership !== leadership ? undefined : act(entry, copies)
    })
  }

  /** Returns the parcels that the partition has, or undefined if it cannot tell now. Call this inside `inTurn`. */
  async storedIn(
    replica: Replica,
    entry: LogEntry,
    { path, copies }: { path: Path; copies: BornCopies },
    parcels: readonly Parcel[],
  ): Promise<Set<Parcel> | undefined> {
    const born = new BornPositions(replica.registers, path)
    const options = { isEarlierLayout: path.partitions < entry.partitions }
    const byVerdict = Map.groupBy(parcels, ({ birth }) => birth && born.verdictOn(birth, options))
    const stored = byVerdict.get('stored') ?? []
    const unsure = byVerdict.get('unsure')
    if (unsure === undefined) return new Set(stored)
    // The copy may still be uncommitted.
    await new Promise<void>((resolve) => replica.confirm(resolve))
    const wanted = this.#options.recordsOf(entry, unsure)
    const earliest = wanted.reduce((least, { time }) => Math.min(least, time), Number.POSITIVE_INFINITY)
    const from = await this.#options.startOf(replica, new Date(earliest))
    const found = await copies.find({ wanted, from, isCompacted: !!this.#logs.backlogs.settingsOf(entry).compact })
    return found && new Set([...stored, ...unsure.filter((_, at) => found.has(wanted[at] as BlockRecord))])
  }

  /** Returns the parcels that the log stored while it had fewer partitions. */
  async storedBeforeGrowth(
    entry: LogEntry,
    name: string,
    trail: Trail,
    parcels: readonly Parcel[],
  ): Promise<Set<Parcel>> {
    const stored = new Set<Parcel>()
    const ask = async (partitions: number, partition: number, own: readonly Parcel[]): Promise<void> => {
      const keyOf = ({ birth }: Parcel): string => `${partitions} ${partition} ${birth?.secret}`
      const mayBeThere = (parcel: Parcel): boolean =>
        parcel.birth !== undefined &&
        parcel.birth.position < (trail.absentFrom.get(keyOf(parcel)) ?? Number.POSITIVE_INFINITY)
      for (const { parcels: some } of batchesOf(own.filter(mayBeThere))) {
        const request = { path: { name, partitions }, data: [encodeParcels(some)] }
        const topic = logTopicOf(entry.id, partition)
        const answer = await this.#logs.calls.ask(topic, earlierCall, request, limits.forwardPatienceMs)
        for (const at of answer.stored) stored.add(some[at] as Parcel)
        for (const parcel of answer.absent.map((at) => some[at] as Parcel))
          if (mayBeThere(parcel))
            setBounded(trail.absentFrom, keyOf(parcel), parcel.birth?.position ?? 0, limits.forwardRangesMax)
      }
    }
    for (const { from: partitions } of entry.founders ?? []) {
      const groups = Map.groupBy(parcels, (parcel) => partitionIn({ partitions, keyHash: entry.keyHash }, parcel))
      await Promise.all(Array.from(groups, ([partition, own]) => ask(partitions, partition, own)))
    }
    return stored
  }

  async #answer(
    replica: Replica,
    entry: LogEntry,
    way: { path: Path; copies: BornCopies },
    parcels: readonly Parcel[],
  ): Promise<{ stored: number[]; absent: number[] } | undefined> {
    // Only a leader that knows of the growth takes no more records in the earlier layout.
    if (entry.partitions <= way.path.partitions) return undefined
    const stored = await this.storedIn(replica, entry, way, parcels)
    if (stored === undefined) return undefined
    const born = new BornPositions(replica.registers, way.path)
    const indexesOf = (test: (parcel: Parcel) => boolean): number[] =>
      parcels.flatMap((parcel, at) => (test(parcel) ? [at] : []))
    const absent = indexesOf(({ birth }) => birth !== undefined && !born.hasReached(birth))
    await new Promise<void>((resolve) => replica.confirm(resolve))
    return { stored: indexesOf((parcel) => stored.has(parcel)), absent }
  }
}
