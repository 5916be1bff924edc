/** A Kafka client that sends single requests with the gateway's own codec, and builds batches as producers do. */
import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import { gzipSync, zstdCompressSync } from 'node:zlib'
import { crc32c } from '@node-rs/crc32'
import { compressFrameSync } from 'lz4-napi'
import { compressSync } from 'snappy'
import { type BlockOptions, blockHeaderBytes, encodeBlock } from '../../../node/base/wire/block.ts'
import { type BlockCompression, blockCompressions } from '../../../node/base/wire/block-compression.ts'
import {
  type ApiName,
  type ReceivedResponse,
  readResponse,
  requestFrame,
  type SentRequest,
} from '../../../node/gateway/kafka/codec.ts'
import { apis } from '../../../node/gateway/kafka/own-apis.ts'
import { FrameReader, Reader } from '../../../node/gateway/kafka/wire.ts'

export class KafkaClient {
  /** Resolves when either side has closed the connection. */
  readonly closed: Promise<void>
  readonly #socket: Socket
  readonly #waiting = new Map<number, PromiseWithResolvers<Reader>>()
  #lastId = 0
  #offered = new Map<number, number>()

  /** `address` is `HOST:PORT`. */
  static async connect(address: string): Promise<KafkaClient> {
    const { hostname: host, port } = new URL(`kafka://${address}`)
    const socket = connect({ host, port: Number(port), noDelay: true })
    await once(socket, 'connect')
    return new KafkaClient(socket)
  }

  constructor(socket: Socket) {
    const onFrame = (frame: Buffer) => {
      const input = new Reader(frame)
      this.#waiting.get(input.long())?.resolve(input)
    }
    const frames = new FrameReader({ onSize: () => undefined, onFrame })
    this.#socket = socket.on('data', (chunk: Buffer) => frames.push(chunk)).on('error', () => undefined)
    this.closed = new Promise((resolve) => socket.on('close', () => resolve()))
    socket.on('close', () => {
      for (const { reject } of this.#waiting.values()) reject(new Error('the connection was closed'))
    })
  }

  get isClosed(): boolean {
    return this.#socket.destroyed
  }

  /** From now on, `send` defaults to versions that the server offers. */
  async negotiate(): Promise<void> {
    const { apiKeys } = await this.send('apiVersions', {}, 0)
    this.#offered = new Map(apiKeys.map(({ apiKey, maxVersion }) => [apiKey, maxVersion]))
  }

  /** Resolves with the response. Rejects if the connection closes first. */
  async send<A extends ApiName>(
    api: A,
    request: SentRequest<A>,
    version: number = Math.min(apis[api].max, this.#offered.get(apis[api].key) ?? apis[api].max),
  ): Promise<ReceivedResponse<A>> {
    if (this.isClosed) throw new Error('the connection was closed')
    const id = this.post(api, request, version)
    const waiting = Promise.withResolvers<Reader>()
    this.#waiting.set(id, waiting)
    const input = await waiting.promise.finally(() => this.#waiting.delete(id))
    const response = readResponse(api, version, input)
    if (input.at !== input.end) throw new Error(`the response to ${api} ${version} has bytes after its last field`)
    return response
  }

  /** Sends a request without waiting for a response, as for `acks=0`. Returns the correlation id. */
  post<A extends ApiName>(api: A, request: SentRequest<A>, version: number = apis[api].max): number {
    this.write(Buffer.concat(requestFrame(api, version, ++this.#lastId, request)))
    return this.#lastId
  }

  write(bytes: Uint8Array): void {
    this.#socket.write(bytes)
  }

  close(): void {
    this.#socket.destroy()
  }
}

type Field = string | Uint8Array | null

export interface SentRecord {
  readonly key?: Field
  readonly value?: Field
  readonly time?: number
  readonly headers?: readonly (readonly [name: string, value: Field])[]
}

export interface BatchOptions extends Omit<BlockOptions, 'first' | 'next'> {
  readonly compression?: BlockCompression
}

export const compressors: Record<BlockCompression, (raw: Buffer) => Buffer> = {
  none: (raw) => raw,
  gzip: (raw) => gzipSync(raw),
  snappy: (raw) => compressSync(raw),
  lz4: (raw) => compressFrameSync(raw),
  zstd: (raw) => zstdCompressSync(raw),
}

/** Builds a batch for a `Produce` request. A record's key and value default to null, and its time to the present. */
export function batchOf(
  records: readonly SentRecord[],
  { compression = 'none', ...options }: BatchOptions = {},
): Buffer {
  const bytesOf = (field: Field = null) => (typeof field === 'string' ? Buffer.from(field) : field)
  const exact = records.map(({ key, value, time = Date.now(), headers = [] }, offset) => ({
    offset,
    time,
    key: bytesOf(key),
    value: bytesOf(value),
    headers: headers.map(([name, its]) => [Buffer.from(name), bytesOf(its)] as const),
  }))
  const plain = encodeBlock(exact, { ...options, first: 0, next: records.length })
  return withRecords(plain, compression, compressors[compression](plain.subarray(blockHeaderBytes)))
}

/** Returns a batch that has the header of `batch`, and `data` in place of its records. */
export function withRecords(batch: Buffer, compression: BlockCompression, data: Uint8Array): Buffer {
  const changed = Buffer.concat([batch.subarray(0, blockHeaderBytes), data])
  changed[22] = (changed[22] & ~7) | blockCompressions.indexOf(compression)
  return sealed(changed)
}

/** Corrects the length and the checksum of a batch that was changed. */
export function sealed(batch: Buffer): Buffer {
  batch.writeInt32BE(batch.length - 12, 8)
  batch.writeUInt32BE(crc32c(batch.subarray(21)), 17)
  return batch
}

/** Splits the records of a `Fetch` response into batches. Like a consumer, ignores an incomplete last batch. */
export function batchesIn(records: Buffer | null): Buffer[] {
  const batches: Buffer[] = []
  for (let rest = records ?? Buffer.alloc(0); rest.length >= 12 && rest.length >= 12 + rest.readInt32BE(8); ) {
    batches.push(rest.subarray(0, 12 + rest.readInt32BE(8)))
    rest = rest.subarray(12 + rest.readInt32BE(8))
  }
  return batches
}
