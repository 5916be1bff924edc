/** A Grapevine log that is replicated on three peers. Each client process runs one of the peers. */

import { mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { expecting } from '../../../node/base/tasks.ts'
import { createPeer, type Log, type LogOptions, type Peer, version } from '../../../node/index.ts'
import { settleMs } from './grapevine.ts'
import type { Client, System } from './system.ts'

const name = 'bench'

export const grapevineLog: System = {
  client: 'createPeer()',
  durability: 'an ordered log: synced to disk by two of three peers before it is confirmed',
  version: () => version,
  async start(folder) {
    mkdirSync(join(folder, 'run'), { mode: 0o700 })
    return { place: folder, stop: async () => undefined }
  },
  async connect(folder, { number, of }) {
    process.env.XDG_RUNTIME_DIR = join(folder, 'run')
    return new LogUser(await createPeer({ data: join(folder, `peer-${number}`) }), number, of)
  },
}

class LogUser implements Client {
  readonly #peer: Peer
  readonly #number: number
  readonly #of: number
  readonly #log: Log<Uint8Array>

  constructor(peer: Peer, number: number, of: number) {
    this.#peer = peer
    this.#number = number
    this.#of = of
    const { log } = peer as Peer & { log(name: string, options: LogOptions<'bytes'>): Log<Uint8Array> }
    this.#log = log.call(peer, name, { codec: 'bytes' })
  }

  async open(): Promise<void> {
    while ((await this.#peer.status()).friends < this.#of - 1) await sleep(50)
    if (this.#number === 0) await this.#log.create()
    const voters = () => this.#log.status().then(({ state }) => state[0]?.voters.length)
    while ((await voters().catch(expecting('GrapevineError'))) !== this.#of) await sleep(50)
    await sleep(settleMs)
  }

  async publish(value: Uint8Array): Promise<unknown> {
    return this.#log.append(value)
  }

  async read(records: number): Promise<void> {
    let count = 0
    for await (const _ of this.#log.read({ from: 'earliest' })) if (++count === records) return
  }

  close(): Promise<void> {
    return this.#peer.close()
  }
}
