import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, globSync, mkdirSync, rmSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { createPeer, type Group, type Peer, startGateway, type Topic, version } from '../../../node/index.ts'
import { dropFromCache } from '../uncached.ts'
import type { Client, ClientInfo, Consuming, Listening, System, Use } from './system.ts'

const topicName = 'bench'
const browserPath = '/usr/bin/chromium'
/**
 * The wait for a new cluster to stabilise. For some seconds after a peer joins or subscribes, batch heads are relayed
 * through other peers.
 */
export const settleMs = 6_000
/** A client waits for connections to all other peers if there are at most `friendsMax`, or else to `friendsMin`. */
const [friendsMin, friendsMax] = [4, 8]

/** The retention limit that docs/reference/performance.md recommends for peers that mostly forward records. */
const passedOnBytes = 64 * 2 ** 20
const inMemory = 'the newest 64 MiB, only in memory; fan-out confirms when a second peer has the record'

interface Kind {
  durability: string
  memory?: boolean
  syncEveryMs?: number
  /**
   * The `confirm` option for single publishes. Bulk sends use the default, or wait for all peers in group benchmarks.
   */
  confirm: number
  watched?: boolean
}

export const grapevine = system({
  durability: 'synced by the publisher before it confirms; two peers sync the acknowledgements of a group',
  confirm: 0,
})
export const grapevineCopied = system({ durability: 'synced to disk here and by one other peer', confirm: 1 })
/** Confirms before syncing, like JetStream's default configuration, which syncs every two minutes. */
export const grapevineUnsynced = system({
  durability: 'written to disk before it is confirmed, synced each second',
  syncEveryMs: 1_000,
  confirm: 0,
})
export const grapevineMemory = system({ durability: inMemory, memory: true, confirm: 0 })

export const grapevineWatched = system({
  durability: inMemory,
  memory: true,
  confirm: 0,
  watched: true,
})

function system({ durability, memory = false, syncEveryMs = 0, confirm, watched = false }: Kind): System {
  return {
    client: 'createPeer()',
    durability,
    version: () => (watched && !existsSync(browserPath) ? undefined : version),
    ...(watched && { needs: 'chromium' }),
    async start(folder) {
      mkdirSync(join(folder, 'run'), { mode: 0o700 })
      return { place: folder, stop: async () => undefined }
    },
    async connect(folder, info) {
      // Peers on the same machine discover each other through this directory.
      process.env.XDG_RUNTIME_DIR = join(folder, 'run')
      const data = memory ? null : join(folder, `peer-${info.number}`)
      // The catch-up readers are guests. A guest is never made a replica, so it has no records before it catches up.
      const role = info.number === 0 ? 'peer' : 'guest'
      const carrying = info.use === 'catch-up' ? ({ role, keep: 0 } as const) : { carry: [topicName] }
      const retention = memory && info.use === 'fan-out' ? { maxBytes: passedOnBytes } : {}
      const peer = await createPeer({ data, syncEveryMs, retention, ...carrying })
      const isWatched = watched && info.number === 0
      return new GrapevineUser(peer, { ...info, data, confirm, isWatched })
    },
  }
}

function* recordsOf(values: readonly Uint8Array[]): Generator<{ value: Uint8Array }> {
  for (const value of values) yield { value }
}

interface User extends ClientInfo {
  data: string | null
  confirm: number
  isWatched: boolean
}

class GrapevineUser implements Client {
  readonly #data: string | null
  readonly #others: number
  readonly #use: Use
  readonly #confirm: number
  readonly #isWatched: boolean
  readonly #peer: Peer
  readonly #topic: Topic<Uint8Array>
  #group: Group<Uint8Array> | undefined
  #takenUp = 0

  constructor(peer: Peer, { data, of, use, confirm, isWatched }: User) {
    this.#data = data
    this.#others = of - 1
    this.#use = use
    this.#confirm = confirm
    this.#isWatched = isWatched
    this.#peer = peer
    this.#topic = peer.topic(topicName, { codec: 'bytes' })
  }

  async open(): Promise<void> {
    const friends = this.#others <= friendsMax ? this.#others : friendsMin
    while ((await this.#peer.status()).friends < friends) await sleep(50)
    if (this.#use === 'catch-up' || this.#others === 0) return
    while (((await this.#peer.topics()).find(({ name }) => name === topicName)?.carriers ?? 0) < this.#others)
      await sleep(50)
    if (this.#isWatched) await this.#show()
    // Until the cluster is stable, a peer may get each batch announced twice, which lowers publishing throughput.
    if (this.#others > 1 || this.#use === 'publish') await sleep(settleMs)
    if (this.#use !== 'share') return
    this.#group = this.#topic.group('group', { from: 'earliest' })
    await this.#group.status()
  }

  async #show(): Promise<void> {
    const gateway = await startGateway({ peer: this.#peer })
    const script = join(import.meta.dirname, 'watcher.ts')
    // Run the browser at idle priority, because real users view the web console on their own machines.
    const watcher = spawn('chrt', ['--idle', '0', process.execPath, script, browserPath, gateway.link()], {
      stdio: ['ignore', 'inherit', 'inherit', 'ipc'],
    })
    const ended = once(watcher, 'exit').then(() => {
      throw new Error(`${browserPath} does not show the page`)
    })
    await Promise.race([once(watcher, 'message'), ended])
    // The browser exits together with this process, which is not an error.
    ended.catch(() => undefined)
  }

  async send(values: readonly Uint8Array[]): Promise<void> {
    const usual = this.#group === undefined ? 'auto' : this.#others
    // Request no confirmations for catch-up, because a peer that confirms a record would not have to fetch it later.
    await this.#topic.publishMany(recordsOf(values), { confirm: this.#use === 'catch-up' ? 0 : usual })
  }

  publish(value: Uint8Array): Promise<unknown> {
    return this.#topic.publish(value, { confirm: this.#confirm })
  }

  async listen({ onRecord, onError, isFromStart }: Listening): Promise<void> {
    if (this.#use === 'catch-up' && (await this.#peer.topics()).some(({ records }) => records > 0))
      throw new Error('it has what it is to catch up with')
    const subscription = this.#topic.subscribe({
      from: isFromStart || this.#use === 'catch-up' ? 'earliest' : 'latest',
    })
    const take = async () => {
      for await (const batch of subscription.batches()) for (const { value } of batch) onRecord(value)
    }
    take().catch(onError)
    await subscription.ready
  }

  async consume({ consumers, prefetch, onRecord, onError }: Consuming): Promise<void> {
    const group = this.#group
    if (group === undefined) throw new Error('open it for sharing first')
    for (let i = 0; i < consumers; i++) {
      const take = async () => {
        for await (const record of group.consume({ concurrency: prefetch })) {
          const { value } = record
          // Count the record when its acknowledgement is confirmed, but continue with the next record meanwhile.
          record.ack().then(() => onRecord(i, value), onError)
        }
      }
      take().catch(onError)
    }
  }

  async subscribeIdle(topics: number): Promise<void> {
    const from = this.#takenUp
    this.#takenUp += topics
    const ready = Array.from({ length: topics }, (_, i) => this.#peer.topic(`idle.${from + i}`).subscribe().ready)
    await Promise.all(ready)
  }

  async sentBytes(): Promise<number> {
    return (await this.#peer.status()).bytes.sent
  }

  async leave(bare: boolean): Promise<number> {
    if (this.#data === null) throw new Error('there is nothing on disk')
    await this.#peer.close()
    const topics = join(this.#data, 'topics', '*')
    if (bare) for (const file of globSync(join(topics, '*.idx'))) rmSync(file)
    dropFromCache(globSync(join(this.#data, '**', '*')).filter((path) => statSync(path).isFile()))
    return globSync(join(topics, '*.seg')).reduce((sum, file) => sum + statSync(file).size, 0)
  }

  close(): Promise<void> {
    return this.#peer.close()
  }
}
