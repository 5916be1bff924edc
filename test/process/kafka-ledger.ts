/** Collects what the clients in `kafka-hosts.py` report, and judges it. */

interface Stored {
  /** `TOPIC/NUMBER`. */
  readonly partition: string
  readonly offset: number
  /** An order is `HOST-NUMBER`, and a copy of an order is `TRANSACTION ORDER`. */
  readonly value: string
}

/** A transaction is `open` until its producer tries to commit or has aborted it. */
type Outcome = 'open' | 'unknown' | 'committed' | 'aborted'

/**
 * librdkafka reports no offset for a batch whose response was lost, if it concludes from the success of a later batch
 * that the earlier batch is stored.
 */
type Acknowledged = Omit<Stored, 'offset'> & { readonly offset: number | null }

export type Line =
  | ({ type: 'acknowledged' } & Acknowledged)
  | ({ type: 'read'; reader: string } & Stored)
  | { type: 'begun'; transaction: string; orders: string[] }
  | { type: 'ended'; transaction: string; outcome: Outcome }
  | { type: 'failed'; reason: string }
  | { type: 'assigned' | 'fenced' | 'drained' }

const source = 'orders'
const targets = ['invoices', 'parcels']

export class KafkaLedger {
  /** The errors from which a client could not recover. */
  readonly failures: string[] = []
  readonly #counts = new Map<string, number>()
  readonly #acknowledged: Acknowledged[] = []
  readonly #readings = new Map<string, Stored[]>()
  readonly #transactions = new Map<string, { orders: string[]; outcome: Outcome }>()

  add(host: string, line: Line): void {
    const event = line.type === 'ended' ? line.outcome : line.type
    for (const key of [event, `${event} ${host}`]) this.#counts.set(key, (this.#counts.get(key) ?? 0) + 1)
    if (line.type === 'acknowledged') this.#acknowledged.push(line)
    else if (line.type === 'failed') this.failures.push(`${host}: ${line.reason}`)
    else if (line.type === 'begun') this.#transactions.set(line.transaction, { orders: line.orders, outcome: 'open' })
    else if (line.type === 'ended') {
      const { orders = [] } = this.#transactions.get(line.transaction) ?? {}
      this.#transactions.set(line.transaction, { orders, outcome: line.outcome })
    } else if (line.type === 'read') {
      const reading = this.#readings.get(line.reader) ?? []
      reading.push(line)
      this.#readings.set(line.reader, reading)
    }
  }

  /** Returns how often an event has happened on one host, or on all hosts. */
  count(event: Line['type'] | Outcome, host?: string): number {
    return this.#counts.get(host === undefined ? event : `${event} ${host}`) ?? 0
  }

  /** Returns the number of readers that have read enough records for every order and its copies. */
  get readersAtEnd(): number {
    const expected = this.#acknowledged.length * (1 + targets.length)
    return [...this.#readings.values()].filter(({ length }) => length >= expected).length
  }

  /** Call this after all orders have been acknowledged, and the readers have had time to reach the end. */
  violations(): string[] {
    const ofReaders = [...this.#readings].flatMap(([reader, records]) =>
      [...this.#lostOrDoubled(records), ...disordered(records), ...this.#brokenTransactions(records)].map(
        (violation) => `${reader}: ${violation}`,
      ),
    )
    const placed = this.#acknowledged.filter((record): record is Stored => record.offset !== null)
    return [...this.failures, ...moved([placed, ...this.#readings.values()].flat()), ...ofReaders]
  }

  *#lostOrDoubled(records: readonly Stored[]): Iterable<string> {
    const found = Map.groupBy(records, (record) => `${topicOf(record)} ${record.value.split(' ').at(-1)}`)
    for (const { value } of this.#acknowledged)
      for (const topic of [source, ...targets]) {
        const copies = (found.get(`${topic} ${value}`) ?? []).map((copy) => `${copy.value} at ${copy.offset}`)
        if (copies.length !== 1) yield `${value} is in ${topic} ${copies.length} times: ${copies.join(', ')}`
        found.delete(`${topic} ${value}`)
      }
    for (const key of found.keys()) yield `${key} was never acknowledged`
  }

  *#brokenTransactions(records: readonly Stored[]): Iterable<string> {
    const found = Map.groupBy(records, ({ value }) => value.split(' ')[0])
    for (const [name, { orders, outcome }] of this.#transactions) {
      const { length } = found.get(name) ?? []
      const whole = orders.length * targets.length
      const allowed = { open: [0], aborted: [0], unknown: [0, whole], committed: [whole] }[outcome]
      if (!allowed.includes(length))
        yield `${length} of ${whole} records of the ${outcome} transaction ${name} are visible`
    }
  }
}

function topicOf({ partition }: Stored): string {
  return partition.slice(0, partition.indexOf('/'))
}

/** All clients must agree on the offset of each record, and on the record at each offset. */
function* moved(records: readonly Stored[]): Iterable<string> {
  const known = new Map<string, string>()
  for (const record of records) {
    const place = `${record.partition}@${record.offset}`
    const value = `${record.value} in ${topicOf(record)}`
    if ((known.get(place) ?? value) !== value) yield `${place} was ${known.get(place)}, and then ${value}`
    if ((known.get(value) ?? place) !== place) yield `${value} was at ${known.get(value)}, and then at ${place}`
    known.set(place, value).set(value, place)
  }
}

/** In each partition, the offsets must rise, and so must the numbers of each producer's orders. */
function* disordered(records: readonly Stored[]): Iterable<string> {
  const last = new Map<string, number>()
  const rises = (key: string, number: number) => {
    const before = last.get(key) ?? -1
    last.set(key, number)
    return number > before
  }
  for (const record of records) {
    const { partition, offset, value } = record
    const [host, number] = value.split('-')
    if (!rises(partition, offset)) yield `${partition}@${offset} came after a later offset`
    if (topicOf(record) === source && !rises(`${partition} ${host}`, Number(number)))
      yield `${value} came after a later order`
  }
}
