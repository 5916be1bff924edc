/** Baselines that give upper bounds on performance: synced writes to a file, and one stream between two processes. */

import { once } from 'node:events'
import { constants } from 'node:fs'
import { type FileHandle, open, readFile, rename, stat, writeFile } from 'node:fs/promises'
import { createServer, connect as dial, type Socket } from 'node:net'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Connection, Stream } from '@libp2p/interface'
import { noise } from '@libp2p/noise'
import { tcp } from '@libp2p/tcp'
import { yamux } from '@libp2p/yamux'
import { multiaddr } from '@multiformats/multiaddr'
import { createLibp2p, type Libp2p } from 'libp2p'
import { expecting } from '../../../node/base/tasks.ts'
import { background } from '../../background.ts'
import { dropFromCache } from '../uncached.ts'
import { installed } from './package.ts'
import type { Client, Listening, System } from './system.ts'

const chunkBytes = 65_536
const fileChunkBytes = 1_048_576
export const protocol = '/bench/1'
/** The preallocated file size, which is larger than all data that the benchmark publishes. */
const syncedFileBytes = 16 * 2 ** 20

const onDisk: Pick<System, 'client' | 'version' | 'start'> = {
  client: 'node:fs',
  version: () => process.versions.node,
  start: async (folder) => ({ place: join(folder, 'bare'), stop: async () => undefined }),
}

export const fdatasync: System = {
  durability: 'one file of zeros, and of each record a write that is synced (O_DSYNC: as fdatasync, in one call)',
  ...onDisk,
  async connect(place) {
    await writeFile(place, new Uint8Array(syncedFileBytes), { flush: true })
    return new FileUser(await open(place, constants.O_WRONLY | constants.O_DSYNC))
  },
}

class FileUser implements Client {
  readonly #file: FileHandle
  #bytes = 0

  constructor(file: FileHandle) {
    this.#file = file
  }

  async open(): Promise<void> {
    // The file is already open.
  }

  /** Writes within the preallocated size, so that the sync does not have to update the file's metadata. */
  async publish(value: Uint8Array): Promise<void> {
    const at = this.#bytes
    this.#bytes += value.length
    await this.#file.write(value, 0, value.length, at)
  }

  close(): Promise<void> {
    return this.#file.close()
  }
}

export const wholeFile: System = {
  durability: 'one file, read through from its beginning',
  ...onDisk,
  async connect(place) {
    return new FileReader(place)
  },
}

class FileReader implements Client {
  readonly #path: string

  constructor(path: string) {
    this.#path = path
  }

  async open(): Promise<void> {
    const file = await open(this.#path, 'a+')
    const chunk = new Uint8Array(fileChunkBytes)
    for (let [at, read] = [0, -1]; read !== 0; at += read)
      read = (await file.read(chunk, 0, chunk.length, at)).bytesRead
    await file.close()
  }

  async send(values: readonly Uint8Array[]): Promise<void> {
    const file = await open(this.#path, 'w')
    for (const chunk of chunksOf(values)) await file.write(chunk)
    await file.datasync()
    await file.close()
  }

  async leave(): Promise<number> {
    dropFromCache([this.#path])
    return (await stat(this.#path)).size
  }

  async close(): Promise<void> {
    // There is nothing to close.
  }
}

export const tcpStream: System = {
  client: 'node:net',
  durability: 'none: one TCP stream',
  version: () => process.versions.node,
  start: async (folder) => ({ place: join(folder, 'address'), stop: async () => undefined }),
  connect: async (place, { number }) => new TcpUser(place, number === 0),
}

/** The first client serves the data. The second client connects before the measurement starts, as peers do. */
class TcpUser implements Client {
  readonly #path: string
  readonly #server = createServer()
  readonly #isFirst: boolean
  #socket: Socket | undefined

  constructor(path: string, isFirst: boolean) {
    this.#path = path
    this.#isFirst = isFirst
  }

  async open(): Promise<void> {
    if (this.#isFirst) {
      this.#server.on('connection', (socket) => {
        this.#socket = socket
      })
      this.#server.listen(0, '127.0.0.1')
      await once(this.#server, 'listening')
      return await writeAddress(this.#path, JSON.stringify(this.#server.address()))
    }
    const { port } = JSON.parse(await awaitAddress(this.#path)) as { port: number }
    this.#socket = dial(port, '127.0.0.1')
    await once(this.#socket, 'connect')
  }

  /** Prepares the values, and sends them when the other client requests them. */
  async send(values: readonly Uint8Array[]): Promise<void> {
    const chunks = chunksOf(values)
    const socket = this.#socket
    if (socket === undefined) return
    const write = async () => {
      for (const chunk of chunks) if (!socket.write(chunk)) await once(socket, 'drain')
    }
    socket.once('data', () => background(write()))
  }

  async listen({ onRecord, onError }: Listening): Promise<void> {
    this.#socket?.on('data', onRecord).on('error', onError).write('all')
  }

  async close(): Promise<void> {
    this.#socket?.destroy()
    this.#server.close()
  }
}

/** Writes a file that another process is waiting for. The file appears atomically, so it is never read incomplete. */
export async function writeAddress(path: string, text: string): Promise<void> {
  await writeFile(`${path}.new`, text)
  await rename(`${path}.new`, path)
}

export async function awaitAddress(path: string): Promise<string> {
  for (;;) {
    const text = await readFile(path, 'utf8').catch(expecting('ENOENT'))
    if (text !== undefined) return text
    await sleep(20)
  }
}

export const noiseStream: System = {
  client: installed('libp2p'),
  durability: 'none: one stream of libp2p over TCP, with noise and yamux',
  version: () => installed('libp2p').split(' ').at(-1),
  start: async (folder) => ({ place: join(folder, 'address'), stop: async () => undefined }),
  connect: async (place, { number }) => new NoiseUser(await createNode(), place, number === 0),
}

export function createNode(): Promise<Libp2p> {
  return createLibp2p({
    addresses: { listen: ['/ip4/127.0.0.1/tcp/0'] },
    transports: [tcp()],
    connectionEncrypters: [noise()],
    streamMuxers: [yamux()],
    // Raise the per-address connection limits, because all nodes connect from the same IP address.
    connectionManager: { inboundConnectionThreshold: 1_000, maxIncomingPendingConnections: 1_000 },
  })
}

class NoiseUser implements Client {
  readonly #node: Libp2p
  readonly #path: string
  readonly #isFirst: boolean
  #connection: Connection | undefined

  constructor(node: Libp2p, path: string, isFirst: boolean) {
    this.#node = node
    this.#path = path
    this.#isFirst = isFirst
  }

  async open(): Promise<void> {
    if (this.#isFirst) await writeAddress(this.#path, String(this.#node.getMultiaddrs()[0]))
    else this.#connection = await this.#node.dial(multiaddr(await awaitAddress(this.#path)))
  }

  async send(values: readonly Uint8Array[]): Promise<void> {
    const chunks = chunksOf(values)
    await this.#node.handle(protocol, async (stream: Stream) => {
      for (const chunk of chunks) if (!stream.send(chunk)) await stream.onDrain()
    })
  }

  async listen({ onRecord, onError }: Listening): Promise<void> {
    if (this.#connection === undefined) throw new Error('the first has it all')
    const stream = await this.#connection.newStream(protocol)
    const read = async () => {
      for await (const chunk of stream)
        for (const part of 'subarray' in chunk ? [chunk.subarray()] : [chunk]) onRecord(part)
    }
    read().catch(onError)
  }

  async close(): Promise<void> {
    await this.#node.stop()
  }
}

function chunksOf(values: readonly Uint8Array[]): Uint8Array[] {
  const all = Buffer.concat(values)
  const count = Math.ceil(all.length / chunkBytes)
  return Array.from({ length: count }, (_, i) => all.subarray(i * chunkBytes, (i + 1) * chunkBytes))
}
