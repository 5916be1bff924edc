/** Groups the messages of a dead-letter queue by source and reason. It reads only the oldest of a long queue. */

import { limits } from '../../../base/limits.ts'
import { deadLetterHeaders, ownPrefix } from '../../../base/message/headers.ts'
import type { Headers } from '../../../base/types/common.ts'
import { getOrAdd } from '../../../base/wire/maps.ts'
import type { DeadGroup, DeadSummary } from '../calls.ts'
import { queueGroup } from '../settings.ts'
import type { QueueLeader } from './leader.ts'

/** An administrator's client can write any header, and no real name or reason is longer. */
const textCharsMax = 256

export class DeadSummaries {
  readonly #leader: QueueLeader
  /** Monitoring asks often, so a summary is kept until the queue's messages change. */
  #last: { readonly version: string; readonly summary: Promise<DeadSummary> } | undefined

  constructor(leader: QueueLeader) {
    this.#leader = leader
  }

  async current(): Promise<DeadSummary> {
    const leader = this.#leader
    const { state, partition } = leader
    leader.act()
    const version = [state.index.size, state.index.counts.dying, partition.end, leader.committedEnd].join()
    if (this.#last?.version !== version) this.#last = { version, summary: this.#read() }
    try {
      return await this.#last.summary
    } catch (error) {
      this.#last = undefined
      throw error
    }
  }

  async #read(): Promise<DeadSummary> {
    const { state, reader, committedEnd } = this.#leader
    const offsets = state.index.offsets().filter((offset) => state.index.standingOf(offset) !== 'dying')
    const groups = new Map<string, DeadGroup>()
    let messages = 0
    let bytes = 0
    let isComplete = true
    await reader.each(offsets, committedEnd, (_, { records }, at) => {
      isComplete =
        messages < limits.deadSummaryMessagesMax &&
        bytes < limits.deadSummaryBytesMax &&
        groups.size < limits.deadSummaryGroupsMax
      if (!isComplete) return 'stop'
      const group = groupOf(records.headers(at, ownPrefix))
      getOrAdd(groups, JSON.stringify(group), () => group).count++
      messages++
      bytes += records.value(at).length
      return undefined
    })
    return { groups: [...groups.values()].sort((a, b) => b.count - a.count), isComplete }
  }
}

function groupOf(headers: Headers): DeadGroup {
  const textOf = (name: keyof typeof deadLetterHeaders): string | undefined =>
    headers[deadLetterHeaders[name]]?.slice(0, textCharsMax)
  const group = textOf('group')
  // A log's dead letter that fails again keeps the name of the log, and gets a topic too.
  const source = textOf('topic') ?? textOf('log')
  const isLog = source !== undefined && textOf('topic') === undefined
  return {
    ...(source !== undefined && { source }),
    ...(group !== undefined && group !== queueGroup && { group }),
    ...(isLog && { isLog }),
    reason: textOf('reason') ?? 'unknown',
    count: 0,
  }
}
