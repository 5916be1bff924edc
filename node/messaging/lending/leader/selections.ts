/** Finds the messages that match the selectors of consumers. A new selector reads the queue's backlog once. */

import { limits } from '../../../base/limits.ts'
import type { Selector } from '../../../base/message/selector/selector.ts'
import { checkWhere } from '../../../base/message/where.ts'
import { getOrAdd } from '../../../base/wire/maps.ts'
import { OffsetSet } from '../../log-progress/offset-set.ts'
import { asOriginal } from '../../topic/compaction-copy.ts'
import { OpenedRecord } from '../../topic/message.ts'
import type { TakeRequest } from '../calls.ts'
import type { Selection } from '../index/queue-index.ts'
import type { QueueLeader } from './leader.ts'

type Wish = Pick<TakeRequest, 'where' | 'declined'>

interface Search {
  readonly selector: Selector | undefined
  readonly matches: OffsetSet
  readonly declined: OffsetSet
  readonly selection: Selection
  isReading: boolean
  usedAt: number
}

export class Selections {
  readonly #leader: QueueLeader
  readonly #searches = new Map<string, Search>()

  constructor(leader: QueueLeader) {
    this.#leader = leader
  }

  /** Returns the matching messages, or undefined until the messages before `end` have been examined. */
  of(request: Wish, end: number): Selection | undefined {
    const leader = this.#leader
    if (request.where === undefined && request.declined === undefined) return leader.state.index.all
    const search = this.#searchOf(request)
    search.usedAt = leader.steadyNow
    if (!search.isReading && search.selection.end < leader.committedEnd)
      leader.run('apply a selector', this.#read(search))
    return search.selection.end >= end ? search.selection : undefined
  }

  decline(request: Wish): void {
    for (const offset of request.declined?.offsets ?? []) this.#searchOf(request).declined.add(offset, offset + 1)
  }

  #searchOf({ where, declined: wish }: Wish): Search {
    return getOrAdd(this.#searches, `${wish?.id} ${where}`, () => {
      const matches = new OffsetSet()
      const declined = new OffsetSet()
      const selection = this.#leader.state.index.select((offset) => matches.has(offset) && !declined.has(offset))
      return { selector: checkWhere(where), matches, declined, selection, isReading: false, usedAt: 0 }
    })
  }

  /** Forgets finished messages, and the selectors that are no longer in use. */
  tidy(): void {
    const { state, steadyNow } = this.#leader
    const keptMs = this.#searches.size > limits.queueSelectorsKept ? limits.logRetainMs : limits.queueIdleMs
    for (const [where, { matches, declined, selection, usedAt }] of this.#searches) {
      matches.remove(0, state.store.progress.next)
      declined.remove(0, state.store.progress.next)
      if (steadyNow - usedAt > keptMs && this.#searches.delete(where)) state.index.selections.delete(selection)
    }
  }

  async #read(search: Search): Promise<void> {
    const { state, reader, committedEnd } = this.#leader
    search.isReading = true
    try {
      await reader.each(state.index.offsets(search.selection.end), committedEnd, (offset, opened, at) => {
        if (search.selector?.matches(new OpenedRecord(asOriginal(opened, at), at)) === false) return
        search.matches.add(offset, offset + 1)
        state.index.offer(search.selection, offset)
      })
      search.selection.end = committedEnd
    } finally {
      search.isReading = false
    }
    this.#leader.act()
  }
}
