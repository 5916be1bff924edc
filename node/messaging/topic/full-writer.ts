import type { Headers } from '../../base/types.ts'
import { type RecordInput, recordSize } from '../../base/wire/body.ts'
import type { RecordWriter, Sink } from './publisher.ts'

/** The writer of a topic that has no space left. It stores only committed transactions and dead letters. */
export class FullWriter implements RecordWriter {
  readonly #writer: RecordWriter
  readonly #error: Error
  readonly #takesForced: boolean

  constructor(writer: RecordWriter, error: Error, takesForced: boolean) {
    this.#takesForced = takesForced
    this.#writer = writer
    this.#error = error
  }

  get hasRoom(): boolean {
    return this.#writer.hasRoom
  }

  room(): Promise<void> {
    return this.#writer.room()
  }

  enqueue(record: RecordInput, sink: Sink): number {
    return sink.isForced && this.#takesForced
      ? this.#writer.enqueue(record, sink)
      : this.#refuse(recordSize(record), sink)
  }

  enqueueValue(prefix: Uint8Array, value: Uint8Array, sink: Sink, headers: Headers): void {
    if (sink.isForced && this.#takesForced) this.#writer.enqueueValue(prefix, value, sink, headers)
    else this.#refuse(prefix.length + value.length, sink)
  }

  enqueueTogether(records: readonly RecordInput[], sink: Sink): boolean {
    return this.#writer.enqueueTogether(records, sink)
  }

  #refuse(bytes: number, sink: Sink): number {
    const from = sink.next ?? 0
    queueMicrotask(() => sink.onFailed(1, bytes, this.#error, from))
    return bytes
  }
}
