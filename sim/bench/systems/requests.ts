/** Embedded peers that send and answer requests. The checkout is a parameter, so two versions run one benchmark. */
import { mkdirSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { pathToFileURL } from 'node:url'
import type { createPeer, Peer } from '../../../node/index.ts'
import { checkouts, versionAt } from './package.ts'
import type { Client, Listening, System } from './system.ts'

const topic = 'bench'
/** The wait for a new cluster to stabilise. */
const settleMs = 6_000

export const grapevineRequests = system(checkouts.grapevine)
export const earlierRequests = { ...system(checkouts['grapevine-before']), needs: 'a checkout in GRAPEVINE_BEFORE' }

function system(checkout: string | undefined): System {
  return {
    client: 'createPeer()',
    durability: 'peers with disks',
    version: () => versionAt(checkout),
    async start(folder) {
      mkdirSync(join(folder, 'run'), { mode: 0o700 })
      return { place: folder, stop: async () => undefined }
    },
    async connect(folder, { number, of }) {
      // Peers on the same machine discover each other through this directory.
      process.env.XDG_RUNTIME_DIR = join(folder, 'run')
      const entry = pathToFileURL(resolve(checkout ?? '', 'node/index.ts')).href
      const grapevine: { createPeer: typeof createPeer } = await import(entry)
      return new Requester(await grapevine.createPeer({ data: join(folder, `peer-${number}`) }), of - 1)
    },
  }
}

class Requester implements Client {
  readonly #peer: Peer
  readonly #others: number

  constructor(peer: Peer, others: number) {
    this.#peer = peer
    this.#others = others
  }

  async open(): Promise<void> {
    while ((await this.#peer.status()).friends < this.#others) await sleep(50)
    await sleep(settleMs)
  }

  publish(value: Uint8Array): Promise<unknown> {
    return this.#peer.request(topic, value, { codec: 'bytes' })
  }

  listen({ onRecord }: Listening): Promise<void> {
    const answer = (value: Uint8Array): Uint8Array => {
      onRecord(value)
      return value
    }
    return this.#peer.topic<Uint8Array>(topic, { codec: 'bytes' }).respond(answer).ready
  }

  close(): Promise<void> {
    return this.#peer.close()
  }
}
