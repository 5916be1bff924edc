/**
 * The history of deletions in a run: the calls of `delete`, the registry entries that each peer received, and the
 * timestamps of batches, which determine whether a deletion covers a record.
 */

import type { Tracer } from '../../../node/base/ports.ts'
import type { Entry } from '../../../node/cluster/registry/entry.ts'
import type { FeedId, PeerId } from '../../../node/index.ts'
import type { DeleterPlan } from '../../plan.ts'

/** A call of `delete`. The call succeeded if `endedAt` is set and `failure` is not. */
export interface DeletionCall {
  /** The name of the registry entry that the call writes. */
  entry: string
  peer: string
  by: PeerId
  at: number
  endedAt: number | undefined
  failure: string | undefined
}

export interface Learned {
  peer: string
  at: number
  entry: Entry
}

export class DeletionHistory {
  readonly calls: DeletionCall[] = []
  readonly learned: Learned[] = []
  readonly #newest = new Map<string, number>()
  /** The timestamp of each batch that reached a second peer, in ms, by feed and sequence number. */
  readonly #sealed = new Map<string, number>()
  readonly #newestBatches = new Map<string, number>()
  readonly #now: () => number

  constructor(now: () => number) {
    this.#now = now
  }

  call(of: Pick<DeletionCall, 'entry' | 'peer' | 'by'>): DeletionCall {
    const call: DeletionCall = { ...of, at: this.#now(), endedAt: undefined, failure: undefined }
    this.calls.push(call)
    return call
  }

  end(call: DeletionCall, failure?: string): void {
    Object.assign(call, { endedAt: this.#now(), failure })
  }

  learn(peer: string, entry: Entry): void {
    this.learned.push({ peer, at: this.#now(), entry })
    this.#newest.set(entry.name, Math.max(entry.time, this.timeOf(entry.name)))
  }

  /** Returns the newest timestamp of this registry entry on any peer, in ms, or 0 if no peer has the entry. */
  timeOf(entry: string): number {
    return this.#newest.get(entry) ?? 0
  }

  /** Returns the newest timestamp that the peer has seen for any of these registry entries, in ms, or 0 if none. */
  knownBy(peer: string, entries: readonly string[]): number {
    const known = this.learned.filter((each) => each.peer === peer && entries.includes(each.entry.name))
    return Math.max(0, ...known.map(({ entry }) => entry.time))
  }

  onBatch({ feed, fields: { seq, time, topic } }: Parameters<Tracer['arrived']>[0]['head']): void {
    this.#sealed.set(`${feed}/${seq}`, time)
    this.#newestBatches.set(topic, Math.max(time, this.newestBatch(topic)))
  }

  /** Returns the newest timestamp among the topic's batches that reached a second peer, in ms. */
  newestBatch(topic: string): number {
    return this.#newestBatches.get(topic) ?? 0
  }

  sealedAt(feed: FeedId, seq: number): number | undefined {
    return this.#sealed.get(`${feed}/${seq}`)
  }
}

export function entryOf({ topic, group, subscription }: Pick<DeleterPlan, 'topic' | 'group' | 'subscription'>): string {
  if (group !== undefined) return `gone/$groups.${topic}.${group}`
  return subscription === undefined ? `gone/${topic}` : `gone/${topic}/${subscription}`
}
