/**
 * Writes and reads the records of a queue's log that say how a job has ended. The value of such a record is the JSON
 * array `[status, result]`. See docs/internals/queues.md, "Jobs".
 */
import type { JobStatus } from '../../../base/types/job.ts'
import type { Headers } from '../../../base/types.ts'
import type { QueueLeader } from './leader.ts'

export type EndedStatus = Omit<JobStatus, 'id'>

export class Endings {
  readonly #leader: QueueLeader
  #publisher: string | undefined
  #sent = 0

  constructor(leader: QueueLeader) {
    this.#leader = leader
  }

  /** Returns the record's offset, or undefined if this peer no longer leads. */
  write(ending: string, headers: Headers): number | undefined {
    const { partition, logs, isCurrent } = this.#leader
    const at = partition.end
    const number = ++this.#sent
    this.#publisher ??= Buffer.from(logs.random.bytes(8)).toString('hex')
    const items = [{ number, record: { value: Buffer.from(ending), headers } }]
    const append = { publisher: this.#publisher, floor: number, items, isExempt: true }
    return isCurrent && partition.append(append, () => undefined) ? at : undefined
  }

  /** Resolves with undefined unless the record is committed, and still in the log. */
  async read(offset: number): Promise<string | undefined> {
    const { logReader, committedEnd } = this.#leader
    let ending: string | undefined
    await logReader.each([offset], committedEnd, (_, { records }, at) => {
      ending = Buffer.from(records.value(at)).toString()
    })
    return ending
  }
}

/** `result` is JSON. */
export function endingOf(status: EndedStatus, result: string | undefined): string {
  return `[${JSON.stringify(status)}${result === undefined ? '' : `,${result}`}]`
}

export function statusIn(ending: string): EndedStatus {
  const [status, result] = JSON.parse(ending)
  return result === undefined ? status : { ...status, result }
}
