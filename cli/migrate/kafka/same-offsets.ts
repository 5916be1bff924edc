/** Writes a partition to Grapevine, at the source's offsets. The partition itself knows how far it is copied. */
import { extentOfBlock, type ReceivedResponse } from '../../../node/gateway/kafka/formats.ts'
import { type Cluster, labelOf, type Place } from './cluster.ts'
import { accepted, Setback } from './failure.ts'
import type { Chunk } from './reading.ts'
import type { Ends, Route, Sink } from './sink.ts'

type Imported = ReceivedResponse<'describeImport'>

export async function importedIn(cluster: Cluster, place: Place): Promise<Imported> {
  const answer = await cluster.toLeader(place, 'describeImport', {
    topic: place.topic.name,
    partition: place.partition,
  })
  return accepted(answer, `${cluster.name} cannot describe ${labelOf(place)}`)
}

export class SameOffsets implements Sink {
  readonly keepsAppendTimes = true
  route: Route
  readonly #ends: Ends
  #state: Imported

  static async open(ends: Ends, route: Route): Promise<Sink> {
    return new SameOffsets(ends, route, await importedIn(ends.destination, route.to))
  }

  private constructor(ends: Ends, route: Route, state: Imported) {
    this.route = route
    this.#ends = ends
    this.#state = state
  }

  get position(): number {
    return this.#state.importedEnd
  }

  get end(): number {
    return this.#state.end
  }

  get conflict(): string | undefined {
    const { origin, importedEnd, end } = this.#state
    const { source, destination } = this.#ends
    const advice = `To copy it from ${source.name}, delete the topic in ${destination.name}. To leave it out, use --only`
    if (end > importedEnd)
      return `another client has written to it in ${destination.name}, from offset ${importedEnd} on. ${advice}`
    if (end > 0 && origin !== this.route.from.topic.id)
      return `it was copied from another topic of this name, or from another cluster. ${advice}`
    return undefined
  }

  async store({ next, start, batches }: Chunk, onStored: (records: number) => void): Promise<void> {
    const { destination } = this.#ends
    const { from, to } = this.route
    const target = { topic: to.topic.name, partition: to.partition, origin: from.topic.id, start, next }
    for (let records = batches; this.position < next; ) {
      const first = this.position
      const answer = await destination.toLeader(to, 'importRecords', { ...target, first, records })
      this.#state = accepted(answer, `${destination.name} cannot store ${labelOf(to)}`)
      const stored = records.map(extentOfBlock).filter((extent) => extent.first < this.position)
      const isAligned = (stored.at(-1)?.next ?? first) <= this.position && this.position <= next
      // A request of an earlier run may have arrived late.
      if (this.conflict !== undefined || this.position <= first || !isAligned)
        throw new Setback(`${destination.name} has not taken offset ${first} of ${labelOf(to)}`)
      onStored(stored.reduce((sum, { count }) => sum + count, 0))
      records = records.slice(stored.length)
    }
  }

  offsetOf(offset: number): number | undefined {
    return offset < this.position ? offset : undefined
  }

  translate(offset: number): number {
    return Math.min(offset, this.position)
  }
}
