/**
 * Redelivers dead letters to a consumer group of an ordered log. For each dead letter, the offset of the original
 * record is added to a list in the record's partition. The group's members watch that list, and deliver those records
 * again.
 */

import { GrapevineError } from '../../base/errors.ts'
import { limits } from '../../base/limits.ts'
import { deadLetterHeaders } from '../../base/message/headers.ts'
import { awaitedElsewhere } from '../../base/tasks.ts'
import type { Headers, TopicName } from '../../base/types.ts'
import type { LogContext } from '../log/context.ts'
import type { Register } from '../log/state/registers.ts'
import { Progress, progressPrefix } from '../log-progress/progress.ts'
import { decodeRedriveList, encodeRedriveList, redrivenAfter, redrivenPrefix } from '../log-progress/redriven.ts'
import type { Letter } from '../queue/redrive.ts'
import { recordAt } from './read-ahead.ts'

export interface RedriverOptions {
  readonly logs: LogContext
  readonly log: TopicName
  readonly group: string
  /** The topic of each partition of the log. */
  readonly topics: readonly TopicName[]
  readonly deadLetter: TopicName
}

interface Added {
  readonly offset: number
  /** The id of the dead letter, used for deduplication. */
  readonly letter: string
}

export class Redriver {
  readonly #options: RedriverOptions
  /** For each partition, the dead letters that the next write will add to its list of redriven records. */
  readonly #next = new Map<TopicName, { added: Added[]; written: Promise<void> }>()
  readonly #writing = new Map<TopicName, Promise<void>>()

  constructor(options: RedriverOptions) {
    this.#options = options
  }

  /**
   * Redrives one dead letter. Resolves with true when the change is committed, or with false if the original record was
   * removed from the log.
   */
  readonly send = async ({ headers, feed, index }: Letter): Promise<boolean> => {
    const { logs, topics } = this.#options
    const { topic, offset } = placeIn(headers)
    // If the topic is not one of this log's partitions, the dead letter is from an earlier log with the same name.
    if (!topics.includes(topic)) return false
    if ((await recordAt(await logs.copyOf(topic), offset)) === 'removed') return false
    await this.#add(topic, { offset, letter: `${feed.slice(0, 8)}${index}` })
    return true
  }

  readonly lostError = (lost: readonly Letter[], moved: number): GrapevineError<'OffsetRemoved'> => {
    const { logs, log, group, topics, deadLetter } = this.#options
    const { topic, offset } = placeIn(lost[0]?.headers ?? {})
    const partition = Math.max(0, topics.indexOf(topic))
    const first = logs.partition(topic)?.start ?? 0
    const sentence = `${lost.length} dead letters of group ${group} remain in ${deadLetter} because their records were removed from log ${log}. ${moved} other dead letters were redriven`
    return new GrapevineError('OffsetRemoved', sentence, { log, partition, offset, first })
  }

  #add(topic: TopicName, one: Added): Promise<void> {
    const known = this.#next.get(topic)
    if (known !== undefined) {
      known.added.push(one)
      return known.written
    }
    const added = [one]
    const write = async () => {
      await this.#writing.get(topic)?.catch(awaitedElsewhere)
      this.#next.delete(topic)
      const writing = this.#write(topic, added)
      this.#writing.set(topic, writing)
      await writing
    }
    const written = write()
    this.#next.set(topic, { added, written })
    return written
  }

  async #write(topic: TopicName, added: readonly Added[]): Promise<void> {
    const { logs, log, group } = this.#options
    const name = `${redrivenPrefix}${group}`
    for (let register = await this.#readRegister(topic, name); ; ) {
      const list = decodeRedriveList(register)
      const isKnown = new Set(list.letters)
      const fresh = added.filter(({ letter }) => !isKnown.has(letter))
      if (fresh.length === 0) return
      // Two dead letters can refer to the same record, so deduplicate the offsets.
      const offsets = [...new Set(fresh.map(({ offset }) => offset))]
      const progress = await this.#readRegister(topic, `${progressPrefix}${group}`)
      if (progress === undefined)
        throw new GrapevineError('GroupDeleted', `group ${group} on log ${log} was deleted`, { topic: log, group })
      const waiting = redrivenAfter(list, Progress.decode(progress).redriven.taken).map(([, offset]) => offset)
      if (waiting.length + offsets.length > limits.logGroupRedrivenMax) throw this.#tooMany(waiting.length)
      const value = encodeRedriveList({
        last: list.last + offsets.length,
        offsets: [...waiting, ...offsets],
        letters: [...list.letters, ...fresh.map(({ letter }) => letter)],
      })
      const answer = await logs.setRegister(topic, { name, expect: register?.version ?? 0, value, isNews: true })
      if (answer.isSet) return
      register = answer.register
    }
  }

  async #readRegister(topic: TopicName, name: string): Promise<Register | undefined> {
    return (await this.#options.logs.setRegister(topic, { name, value: new Uint8Array(0) })).register
  }

  #tooMany(waiting: number): GrapevineError<'TooManyRequests'> {
    const { log, group } = this.#options
    const sentence = `${waiting} redriven dead letters are already waiting for group ${group} on log ${log}. Let the group process them before you redrive more`
    return new GrapevineError('TooManyRequests', sentence, { topic: log, limit: limits.logGroupRedrivenMax })
  }
}

function placeIn(headers: Headers): { topic: TopicName; offset: number } {
  return { topic: headers[deadLetterHeaders.feed] as TopicName, offset: Number(headers[deadLetterHeaders.index]) }
}
