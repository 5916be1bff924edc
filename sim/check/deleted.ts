/**
 * Checks deletions: a deleted topic, group or subscription disappears from all peers and never comes back, and the
 * applications that were using it are notified.
 */

import type { Reading } from '../history.ts'
import { type DeletionCall, entryOf, type Learned } from '../workload/deletion/history.ts'
import { type Coverage, tally } from './coverage.ts'
import { type Evidence, isHonest, type Judge, nameOf, type PeerView, pausedMs, some, type Violation } from './judge.ts'

/** A reader must be notified of a deletion within this time after its peer learns of the deletion (a guess). */
const tellMs = 3_000

export class Deleted implements Judge {
  readonly #evidence: Evidence

  constructor(evidence: Evidence) {
    this.#evidence = evidence
  }

  coverage(): Coverage[] {
    const written = this.#evidence.history.deletions.calls.filter(isDone).flatMap((call) => this.#entryOf(call) ?? [])
    return [
      tally('deletion', 'deletions survive', written, (entry) =>
        this.#mayBeLost(entry) ? 'every copy was destroyed' : undefined,
      ),
    ]
  }

  verdict(): Violation[] {
    const wrong = [...this.#back(), ...this.#backThoughKnown(), ...this.#untold(), ...this.#wronglyTold()]
    return wrong.map((text) => ({ promise: 'deletion', at: 0, text, ids: [] }))
  }

  pending(): string[] {
    const views = this.#views
    return [
      ...this.#unended(),
      ...this.#unwritten(),
      ...this.#apart(views),
      ...this.#forgotten(views),
      ...this.#left(views),
    ]
  }

  /** Returns the topics that were deleted and have not been used since. */
  unused(): string[] {
    const { publications, deletions } = this.#evidence.history
    const topics = new Set(publications.map(({ topic }) => topic))
    return [...topics].filter((topic) => {
      const deletedAt = deletions.timeOf(entryOf({ topic }))
      return deletedAt > Math.max(deletions.timeOf(`topic/${topic}`), deletions.newestBatch(topic))
    })
  }

  get #views(): PeerView[] {
    const { plan, views } = this.#evidence
    return [...views.values()].filter(({ peer }) => isHonest(plan, peer))
  }

  /** Returns the registry entries of successful deletions, except entries whose holders have all lost data since. */
  #certain(): Learned[] {
    const { calls } = this.#evidence.history.deletions
    const written = calls.filter(isDone).flatMap((call) => this.#entryOf(call) ?? [])
    return written.filter((learned) => !this.#mayBeLost(learned))
  }

  #entryOf({ entry: name, peer, by, at }: DeletionCall): Learned | undefined {
    return this.#evidence.history.deletions.learned.find(
      (known) => known.peer === peer && known.at >= at && known.entry.name === name && known.entry.author === by,
    )
  }

  #mayBeLost({ entry }: Learned): boolean {
    if (this.#evidence.plan.damage === 'survivable') return false
    const { deletions, peerNotes } = this.#evidence.history
    const holders = deletions.learned.filter(({ entry: { name, time } }) => name === entry.name && time === entry.time)
    return holders.every(({ peer, at }) =>
      peerNotes.some((note) => note.peer === peer && note.what === 'lost' && note.at >= at),
    )
  }

  #back(): string[] {
    const certain = this.#certain()
    const { readings } = this.#evidence.history
    const found = readings.flatMap((reading) => {
      if (!reading.fresh || !isHonest(this.#evidence.plan, reading.peer)) return []
      const name = entryOf({ topic: reading.topic })
      const deletedAt = Math.max(...certain.map(({ entry }) => (entry.name === name ? entry.time : 0)))
      const back = reading.deliveries.find(({ time }) => time <= deletedAt)
      return back === undefined ? [] : [{ reading, back, deletedAt }]
    })
    return some(
      found,
      ({ reading, back, deletedAt }) =>
        `${nameOf(reading)} got ${back.id}, published ${deletedAt - back.time} ms before the topic was deleted`,
    )
  }

  /** Finds records that survived a deletion although the deleting peer had them. This check ignores timestamps. */
  #backThoughKnown(): string[] {
    const { readings, deletions } = this.#evidence.history
    const found = readings.filter(({ fresh, peer }) => fresh && isHonest(this.#evidence.plan, peer))
    const back = deletions.calls.filter(isDone).flatMap((call) => {
      const written = this.#entryOf(call)
      if (written === undefined || this.#mayBeLost(written)) return []
      const had = readings.filter(({ peer, topic }) => peer === call.peer && entryOf({ topic }) === call.entry)
      const ids = new Set(
        had.flatMap(({ deliveries }) => deliveries.flatMap(({ at, id }) => (at < call.at ? [id] : []))),
      )
      return found.flatMap((reading) => {
        const id = entryOf(reading) === call.entry ? [...reading.got.keys()].find((got) => ids.has(got)) : undefined
        return id === undefined
          ? []
          : [`${nameOf(reading)} got ${id}, which ${call.peer} had when it deleted the topic`]
      })
    })
    return some(back, (text) => text)
  }

  /** Finds readers that started before a deletion and kept running after their peer learned of the deletion. */
  #untold(): string[] {
    const { history } = this.#evidence
    const found = history.readings.filter((reading) => {
      const began = this.#beganAt(reading)
      return this.#heardBy(reading).some(({ at, entry }) => {
        const end = reading.endedAt ?? history.now
        return entry.time >= began && end - at > tellMs + pausedMs(this.#evidence, reading.peer, at, end)
      })
    })
    return some(found, (reading) => `${nameOf(reading)} goes on, though what it reads was deleted`)
  }

  #wronglyTold(): string[] {
    const found = this.#evidence.history.readings.filter((reading) => {
      // A named subscription resumes at the position of an earlier reader, which may predate the deletion.
      const since = reading.name === undefined ? reading.openedTime : 0
      return reading.deleted && !this.#heardBy(reading).some(({ entry }) => entry.time >= since)
    })
    return some(found, (reading) => `${nameOf(reading)} ended as if what it reads had been deleted since it began`)
  }

  /** Returns the relevant deletions that the reader's peer learned of while the reader was open. */
  #heardBy(reading: Reading): Learned[] {
    const { openedAt, endedAt = Number.POSITIVE_INFINITY } = reading
    return this.#learnedFor(reading).filter(({ at }) => at >= openedAt && at <= endedAt)
  }

  /** Returns the reader's start time by its peer's clock, moved past any deletion that the peer already knew of. */
  #beganAt(reading: Reading): number {
    const known = this.#learnedFor(reading).filter(({ at }) => at < reading.openedAt)
    return Math.max(reading.openedTime, ...known.map(({ entry }) => entry.time + 1))
  }

  #learnedFor({ topic, name, peer }: Reading): Learned[] {
    const names = [entryOf({ topic })]
    if (name !== undefined) names.push(entryOf({ topic, subscription: name }))
    const { learned } = this.#evidence.history.deletions
    return learned.filter(({ peer: by, entry }) => by === peer && names.includes(entry.name))
  }

  #apart(views: readonly PeerView[]): string[] {
    const names = new Set(views.flatMap(({ registry }) => [...registry.keys()]))
    const apart = [...names].filter((name) => {
      const entries = new Set(views.map(({ registry }) => registry.get(name)))
      return new Set(entries.values().map((entry) => Buffer.from(entry?.bytes ?? []).toString('hex'))).size > 1
    })
    return some(apart, (name) => `peers know different entries ${name}`)
  }

  /** A deletion that has waited for a majority may still remove records that a fresh reader would expect. */
  #unended(): string[] {
    const { deletions, peerNotes } = this.#evidence.history
    const hasDied = ({ peer, at }: DeletionCall) =>
      peerNotes.some((note) => note.peer === peer && note.at >= at && (note.what === 'killed' || note.what === 'power'))
    const open = deletions.calls.filter((call) => call.endedAt === undefined && !hasDied(call))
    return some(open, ({ peer, entry }) => `${peer} is still writing ${entry}`)
  }

  #unwritten(): string[] {
    const { calls } = this.#evidence.history.deletions
    const unwritten = calls.filter((call) => isDone(call) && this.#entryOf(call) === undefined)
    return some(unwritten, ({ peer, entry }) => `${peer} saved no entry ${entry}`)
  }

  #forgotten(views: readonly PeerView[]): string[] {
    const forgotten = this.#certain().filter(({ entry }) =>
      views.some(({ registry }) => (registry.get(entry.name)?.time ?? 0) < entry.time),
    )
    return some(forgotten, ({ entry, peer }) => `${entry.name}, which ${peer} wrote, is forgotten`)
  }

  #left(views: readonly PeerView[]): string[] {
    const { files, history } = this.#evidence
    const left = this.unused().flatMap((topic) =>
      views.flatMap(({ peer, topics }) => {
        // An open reader recreates the topic.
        if (history.readings.some((each) => each.topic === topic && each.endedAt === undefined)) return []
        if (topics.some(({ name }) => name === topic)) return [`${peer} lists ${topic}, which was deleted`]
        const hasFiles = [...(files.get(peer) ?? [])].some((path) => path.startsWith(`topics/${topic}/`))
        return hasFiles ? [`${peer} has a folder of ${topic}, which was deleted`] : []
      }),
    )
    return some(left, (text) => text)
  }
}

function isDone({ endedAt, failure }: DeletionCall): boolean {
  return endedAt !== undefined && failure === undefined
}
