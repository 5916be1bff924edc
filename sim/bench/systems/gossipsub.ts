/** Plain gossipsub over libp2p, with default settings. Few clients are all connected to each other. */
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { type GossipSub, gossipsub, StrictNoSign, StrictSign } from '@chainsafe/libp2p-gossipsub'
import { identify } from '@libp2p/identify'
import type { Libp2p } from '@libp2p/interface'
import { noise } from '@libp2p/noise'
import { ping } from '@libp2p/ping'
import { tcp } from '@libp2p/tcp'
import { yamux } from '@libp2p/yamux'
import { multiaddr } from '@multiformats/multiaddr'
import { createLibp2p } from 'libp2p'
import { installed } from './package.ts'
import type { Client, Listening, System } from './system.ts'

const topic = 'bench'
/** How long to wait for the gossipsub heartbeats to build the mesh. */
const settleMs = 3_000
/** Among more than nine clients, each dials the clients this far before it, and has about as many links as a peer. */
const strides = [1, 3, 7, 13]
const fullMeshMax = 9
const dialsMax = 60

export const gossipsubSigned = system(true)
export const gossipsubUnsigned = system(false)

function system(isSigned: boolean): System {
  return {
    client: installed('@chainsafe/libp2p-gossipsub'),
    durability: `none: at most once; ${isSigned ? 'signed' : 'not signed'}`,
    version: () => installed('libp2p').split(' ').at(-1),
    async start(folder) {
      mkdirSync(join(folder, 'nodes'))
      return { place: join(folder, 'nodes'), stop: async () => undefined }
    },
    async connect(place, { number, of }) {
      return new GossipsubUser(await createNode(isSigned), isSigned, place, number, of)
    },
  }
}

type Node = Libp2p<{ pubsub: GossipSub }>

async function createNode(isSigned: boolean): Promise<Node> {
  return await createLibp2p({
    addresses: { listen: ['/ip4/127.0.0.1/tcp/0'] },
    transports: [tcp()],
    connectionEncrypters: [noise()],
    streamMuxers: [yamux()],
    // Raise the per-address connection limits, because all nodes connect from the same IP address.
    connectionManager: { inboundConnectionThreshold: 1_000, maxIncomingPendingConnections: 1_000 },
    connectionMonitor: { abortConnectionOnPingFailure: false },
    services: {
      identify: identify(),
      ping: ping(),
      pubsub: gossipsub({
        globalSignaturePolicy: isSigned ? StrictSign : StrictNoSign,
        allowPublishToZeroTopicPeers: true,
        emitSelf: false,
      }),
    },
  })
}

class GossipsubUser implements Client {
  readonly #node: Node
  readonly #isSigned: boolean
  /** The directory in which each node writes its address to a file. */
  readonly #folder: string
  readonly #number: number
  readonly #of: number
  #sent = 0

  constructor(node: Node, isSigned: boolean, folder: string, number: number, of: number) {
    this.#node = node
    this.#isSigned = isSigned
    this.#folder = folder
    this.#number = number
    this.#of = of
  }

  async open(): Promise<void> {
    const { pubsub } = this.#node.services
    pubsub.subscribe(topic)
    writeFileSync(join(this.#folder, String(this.#number)), this.#node.getMultiaddrs().join('\n'))
    while (readdirSync(this.#folder).length < this.#of) await sleep(50)
    const isFull = this.#of <= fullMeshMax
    const earlier = Array.from({ length: this.#number }, (_, number) => number)
    const dialled = isFull ? earlier : strides.map((stride) => (this.#number - stride + this.#of) % this.#of)
    for (const number of dialled) await this.#dial(number)
    while (pubsub.getSubscribers(topic).length < (isFull ? this.#of - 1 : strides.length)) await sleep(50)
    await sleep(settleMs)
  }

  /** Tries again, because the client may be restarting at a new address. */
  async #dial(number: number): Promise<void> {
    for (let triesLeft = dialsMax; ; triesLeft--) {
      const [address = ''] = readFileSync(join(this.#folder, String(number)), 'utf8').split('\n')
      try {
        await this.#node.dial(multiaddr(address))
        return
      } catch (error) {
        if (triesLeft === 0) throw error
        await sleep(1_000)
      }
    }
  }

  async send(values: readonly Uint8Array[]): Promise<void> {
    for (const value of values) await this.publish(value)
  }

  publish(value: Uint8Array): Promise<unknown> {
    return this.#node.services.pubsub.publish(topic, this.#isSigned ? value : this.#numbered(value))
  }

  /** Writes a sequence number into the first four bytes, because gossipsub deduplicates identical unsigned messages. */
  #numbered(value: Uint8Array): Uint8Array {
    const own = Buffer.from(value)
    own.writeUInt32LE(this.#sent++)
    return own
  }

  async listen({ onRecord }: Listening): Promise<void> {
    this.#node.services.pubsub.addEventListener('message', ({ detail }) => onRecord(detail.data))
  }

  async close(): Promise<void> {
    await this.#node.stop()
  }
}
