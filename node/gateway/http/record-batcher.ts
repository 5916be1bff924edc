/**
 * Collects the records that are delivered in one turn of the event loop, and sends them to the client in one message.
 */
import { limits } from '../../base/limits.ts'
import type { BrokerRecord } from './broker.ts'

/**
 * The maximum number of records in one message to the client. Messages are kept small, so that the client can process
 * one message while the peer encodes the next.
 */
const recordsMax = 250

export class RecordBatcher {
  readonly #send: (records: BrokerRecord[]) => Promise<void>
  #records: BrokerRecord[] = []
  #bytes = 0
  #timer: NodeJS.Immediate | undefined
  #room: Promise<void> | undefined

  /** `send` is called with records of one topic, and resolves when the connection can take more. */
  constructor(send: (records: BrokerRecord[]) => Promise<void>) {
    this.#send = send
  }

  /**
   * Adds a record. With `isAlone`, the record is sent in a message of its own. Returns undefined if the caller may add
   * more records immediately. Otherwise returns a promise that resolves when the caller may continue.
   */
  add(record: BrokerRecord, isAlone: boolean): Promise<void> | undefined {
    if (isAlone || record.topic !== this.#records[0]?.topic) this.#flush()
    this.#records.push(record)
    this.#bytes += record.value.length
    const isFull = this.#bytes >= limits.apiFrameBytes || this.#records.length === recordsMax
    if (isAlone || isFull) this.#flush()
    else this.#timer ??= setImmediate(() => this.#flush())
    return this.#room
  }

  /** Removes and returns the records that have not been sent yet. */
  takeBack(): BrokerRecord[] {
    clearImmediate(this.#timer)
    this.#timer = undefined
    this.#bytes = 0
    const records = this.#records
    this.#records = []
    return records
  }

  #flush(): void {
    const records = this.takeBack()
    if (records.length === 0) return
    const room = this.#send(records).then(() => {
      if (this.#room === room) this.#room = undefined
    })
    this.#room = room
  }
}
