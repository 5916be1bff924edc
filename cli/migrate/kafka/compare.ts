/** Compares the records of a partition at both ends. */
import type { BlockRecord } from '../../../node/gateway/kafka/formats.ts'
import { countOf } from '../../output.ts'
import { type Configs, configsOf } from './configs.ts'
import { patiently } from './failure.ts'
import { offsetOf, recordsOf } from './reading.ts'
import type { Ends, Sink } from './sink.ts'

export interface Comparison {
  readonly records: number
  readonly differences: readonly string[]
}

type Kind = 'missing' | 'extra' | 'changed'
type Tally = Map<Kind, { count: number; first: number }>

export async function compareRecords({ source, destination }: Ends, sink: Sink): Promise<Comparison> {
  const { from, to } = sink.route
  const configs = await patiently(() => configsOf(destination, to.topic.name))
  const copyStart = await patiently(() => offsetOf(destination, to, 'start'))
  // An open transaction of another client hides the offsets up to the end.
  const copyEnd = Math.min(sink.end, await patiently(() => offsetOf(destination, to, 'stable')))
  const range = await patiently(() => Promise.all([offsetOf(source, from, 'start'), offsetOf(source, from, 'stable')]))
  // The destination may keep records that the source's retention has removed.
  const copies = recordsOf(destination, to, [Math.max(copyStart, sink.translate(range[0])), copyEnd])
  const judge = new Judge(configs, sink.keepsAppendTimes)
  let copy = (await copies.next()).value
  let records = 0
  for await (const record of recordsOf(source, from, range)) {
    const offset = sink.offsetOf(record.offset)
    const passed = offset ?? sink.translate(record.offset)
    for (; copy !== undefined && copy.offset < passed; copy = (await copies.next()).value) judge.onAlone('extra', copy)
    records++
    if (copy !== undefined && copy.offset === offset) {
      judge.onBoth(record, copy)
      copy = (await copies.next()).value
    } else if (offset === undefined) judge.note('missing', record.offset)
    else if (offset >= copyStart || !judge.mayHaveExpired(record)) judge.onAlone('missing', record)
  }
  for (; copy !== undefined; copy = (await copies.next()).value) judge.onAlone('extra', copy)
  const sentences = {
    missing: (count: string, first: number) => `${destination.name} lacks ${count}, the first at offset ${first}`,
    extra: (count: string, first: number) => `only ${destination.name} has ${count}, the first at its offset ${first}`,
    changed: (count: string, first: number) => `${destination.name} has changed ${count}, the first at offset ${first}`,
  }
  const differences = Array.from(judge.end(), ([kind, { count, first }]) =>
    sentences[kind](countOf(count, 'record'), first),
  )
  return { records, differences }
}

/** Counts differences, except those that the topic's retention or compaction explains. */
class Judge {
  readonly #tally: Tally = new Map()
  /** By key, the records that only one end has. Compaction explains such a record if its key occurs again. */
  readonly #unexplained = new Map<string, { kind: Kind; offset: number }>()
  readonly #isCompacted: boolean
  readonly #comparesTimes: boolean
  readonly #expiredBefore: number

  constructor(configs: Configs, keepsAppendTimes: boolean) {
    const textOf = (name: string) => configs.get(name)?.value ?? ''
    const retentionMs = Number(textOf('retention.ms'))
    this.#isCompacted = textOf('cleanup.policy').includes('compact')
    this.#comparesTimes = keepsAppendTimes || textOf('message.timestamp.type') !== 'LogAppendTime'
    if (Number(textOf('retention.bytes')) >= 0) this.#expiredBefore = Number.POSITIVE_INFINITY
    else this.#expiredBefore = retentionMs < 0 ? Number.NEGATIVE_INFINITY : Date.now() - retentionMs
  }

  mayHaveExpired({ time }: BlockRecord): boolean {
    return time < this.#expiredBefore
  }

  onBoth(record: BlockRecord, copy: BlockRecord): void {
    if (this.#unexplained.size > 0 && record.key !== null) this.#unexplained.delete(textOfKey(record.key))
    const hasSameTime = !this.#comparesTimes || record.time === copy.time
    if (!hasSameTime || !hasSameFields(record, copy)) this.note('changed', record.offset)
  }

  onAlone(kind: Kind, { offset, key, value }: BlockRecord): void {
    if (!this.#isCompacted || key === null) this.note(kind, offset)
    else if (value !== null) this.#unexplained.set(textOfKey(key), { kind, offset })
    // A tombstone explains an earlier value at its own end. At the other end, that value has not been deleted.
    else if (this.#unexplained.get(textOfKey(key))?.kind === kind) this.#unexplained.delete(textOfKey(key))
  }

  note(kind: Kind, offset: number): void {
    const { count = 0, first = offset } = this.#tally.get(kind) ?? {}
    this.#tally.set(kind, { count: count + 1, first: Math.min(first, offset) })
  }

  end(): Tally {
    for (const { kind, offset } of this.#unexplained.values()) this.note(kind, offset)
    return this.#tally
  }
}

function textOfKey(key: Uint8Array): string {
  return Buffer.from(key).toString('latin1')
}

export function hasSameFields(one: BlockRecord, other: BlockRecord): boolean {
  const fieldsOf = ({ key, value, headers }: BlockRecord) => [key, value, ...headers.flat()]
  const [own, others] = [fieldsOf(one), fieldsOf(other)]
  return own.length === others.length && own.every((field, at) => isSame(field, others[at] ?? null))
}

function isSame(one: Uint8Array | null, other: Uint8Array | null): boolean {
  return one === null || other === null ? one === other : Buffer.compare(one, other) === 0
}
