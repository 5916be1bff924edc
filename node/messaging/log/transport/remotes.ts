/**
 * Tracks the peers that speak the protocol `/grapevine/log/1`, with each peer's replica id and the time of its last
 * message. A peer that stores partitions sends one heartbeat per second on each link. All of the peer's partitions
 * share that heartbeat.
 */

import { crc32 } from 'node:zlib'
import { limits } from '../../../base/limits.ts'
import type { Clock } from '../../../base/ports.ts'
import type { FeedId, PeerId, TopicName } from '../../../base/types.ts'
import { WireError } from '../../../base/wire/error.ts'
import type { Batch, SignedHead } from '../../../base/wire/head.ts'
import { type FrameBytes, type Link, type Links, links } from '../../../network/host/link.ts'
import { stretchedMs } from '../../../network/host/round-trips.ts'
import { peerOf, type ReplicaId, replicaIdOf } from '../consensus/replica-id.ts'
import type { LogsOptions } from '../options.ts'
import { type Beat, decodeLogFrame, encodeBatchFrame, encodeLogFrame, type LogMessage } from './message.ts'
import { Assembly, Outbox } from './outbox.ts'
import { Pushes, type Recipients } from './pushes.ts'

export interface RemotesOptions extends Pick<LogsOptions, 'host' | 'roundTrips' | 'onMisbehaved'> {
  folder: string
  hasDisk: boolean
  run: number
  /** Whether the last attempt to dial the peer has failed. */
  isUnreachable(peer: PeerId): boolean
  onMessage(from: ReplicaId, partition: TopicName, message: LogMessage): void
  onBatch(from: PeerId, head: SignedHead, body: Uint8Array | undefined): void
  /** Called when a link to a replica opens, for the first time or after a disconnect. */
  onReachable(replica: ReplicaId): void
}

interface Remote {
  link: Link
  outbox: Outbox
  pushes: Pushes
  assembly: Assembly
  beat: Beat | undefined
  /** Known from the first heartbeat on. */
  replica: ReplicaId | undefined
  heardAt: number
  frames: number
  /** Like `returnedAt`, but ignores the silence after the first heartbeat, in which the peer had no logs yet. */
  recoveredAt: number
  /** When the peer was last heard again after a silence or a lost link. */
  returnedAt: number
  closedAt: number | undefined
  /** The state of the previous link. It decides whether the peer is alive until this link's first heartbeat. */
  earlier: Remote | undefined
}

const heartbeatMs = 1_000
/** These messages go through the outbox even if they are small, so that they stay in order. */
const queuedTypes = new Set<LogMessage['type']>(['append', 'blocks', 'base'])

export class Remotes {
  readonly #options: RemotesOptions
  /** A monotonic clock. */
  readonly #clock: Clock
  readonly #remotes = new Map<PeerId, Remote>()
  readonly #links: Links
  #heartbeatAt = 0

  constructor(options: RemotesOptions) {
    this.#options = options
    this.#clock = options.host.clock
    this.#links = links(
      options.host,
      '/grapevine/log/1',
      {
        onOpen: (link) => this.#onOpen(link),
        onFrame: (link, frame) => this.#onFrame(link, frame),
        onClose: (link, _reason, fault) => {
          if (fault === 'oversize') options.onMisbehaved(link.peer, 'sent an oversized log message')
          const remote = this.#remotes.get(link.peer)
          if (remote?.link !== link) return
          remote.closedAt = this.#clock.now()
          remote.pushes.close()
        },
      },
      limits.logLinkRetryMsMax,
    )
  }

  /** Sends heartbeats when they are due. Call it on every tick while this peer stores partitions. */
  tick(): void {
    const now = this.#clock.now()
    if (now - this.#heartbeatAt < heartbeatMs) return
    this.#heartbeatAt = now
    const heard = Buffer.concat(this.alive().map((replica) => tagOf(peerOf(replica))))
    for (const link of this.#links.all()) this.#sendHeartbeat(link, heard)
    this.#forgetGone()
  }

  /** Sends a message. Returns false if there is no open link to the peer. */
  send(to: ReplicaId, partition: TopicName, message: LogMessage): boolean {
    const remote = this.#remotes.get(peerOf(to))
    if (remote === undefined || !remote.link.open) return false
    // A new append must not overtake the appends that the previous link lost. `onReachable` resends those first.
    if (remote.beat === undefined && queuedTypes.has(message.type)) return false
    const frame = encodeLogFrame({ type: 'message', partition, message })
    const isLargeCall = (message.type === 'call' || message.type === 'called') && frame.length > limits.chunkBytes
    if (queuedTypes.has(message.type) || isLargeCall) remote.outbox.send(frame)
    else remote.link.send(frame)
    return true
  }

  /** Sends a leader's batch. Returns the peers that have an open link, and therefore get it. */
  push(batch: Batch, { all, first, gatherMs }: Recipients): Set<PeerId> {
    const sent = new Set<PeerId>()
    let whole: FrameBytes | undefined
    for (const replica of all) {
      const peer = peerOf(replica)
      const remote = this.#remotes.get(peer)
      if (remote === undefined || !remote.link.open || sent.has(peer)) continue
      whole ??= encodeBatchFrame(batch.head.bytes, batch.body)
      remote.pushes.push(batch, whole, first === undefined || first.includes(replica) ? 0 : gatherMs)
      sent.add(peer)
    }
    return sent
  }

  onHeld(follower: ReplicaId, feed: FeedId, seq: number): void {
    this.#remotes.get(peerOf(follower))?.pushes.onHeld(feed, seq)
  }

  /** Whether a large message, such as an append, is still being transmitted to the peer. */
  isSending(to: ReplicaId): boolean {
    return this.#remotes.get(peerOf(to))?.outbox.isSending === true
  }

  /**
   * Whether the replica has sent a message recently. After a disconnect, the replica still counts as alive for
   * `limits.logReturnMs`, which gives it time to reconnect. A distant replica gets more time, unless a dial has failed.
   */
  isAlive(replica: ReplicaId): boolean {
    const peer = peerOf(replica)
    const remote = this.#identified(peer)
    if (remote?.replica !== replica) return false
    const now = this.#clock.now()
    const roundTripMs = this.#options.roundTrips.longestMs([peer])
    const leaseEndsAt = remote.heardAt + stretchedMs(limits.logLeaseMs, limits.logLeaseTrips, roundTripMs)
    if (remote.closedAt === undefined) return now < leaseEndsAt
    // Closing a silent link must not revive the replica, because the voters would then abandon their pre-votes.
    if (remote.closedAt >= leaseEndsAt) return false
    const mayReturn = now < leaseEndsAt && !this.#options.isUnreachable(peer)
    return now - remote.closedAt < stretchedMs(limits.logReturnMs, limits.logReturnTrips, mayReturn ? roundTripMs : 0)
  }

  /** Whether `replica` hears `other`, by its last heartbeat. Undefined if it has not said. */
  hears(replica: ReplicaId, other: ReplicaId): boolean | undefined {
    // Heartbeats name peers. A peer that has lost its data is heard as a new replica, and its old replica is gone.
    const current = this.replicaOf(peerOf(other))
    if (current !== undefined && current !== other && this.isAlive(current)) return false
    return this.#hears(replica, peerOf(other))
  }

  isHeardByOthers(peer: PeerId): boolean {
    return this.alive().some((replica) => this.#hears(replica, peer))
  }

  #hears(replica: ReplicaId, peer: PeerId): boolean | undefined {
    const heard = this.#identified(peerOf(replica))?.beat?.heard
    return heard && Buffer.from(heard).includes(tagOf(peer))
  }

  /** Returns the state of the latest link on which the peer has sent a heartbeat. */
  #identified(peer: PeerId): Remote | undefined {
    const remote = this.#remotes.get(peer)
    return remote?.beat === undefined ? remote?.earlier : remote
  }

  /** Returns the milliseconds since a peer's last message, or since its link closed. Undefined for an unknown peer. */
  silentMs(peer: PeerId): number | undefined {
    const remote = this.#remotes.get(peer)
    return remote && this.#clock.now() - (remote.closedAt ?? remote.heardAt)
  }

  /** Whether the peer is heard, and has not just returned. While it was away, it may have elected another leader. */
  isSteady(peer: PeerId): boolean {
    const [remote, now] = [this.#remotes.get(peer), this.#clock.now()]
    if (remote === undefined || remote.closedAt !== undefined) return false
    return now - remote.heardAt < limits.logHeardMs && now - remote.returnedAt >= limits.logHeardMs
  }

  /** Returns the time since any peer last fell silent or returned. */
  calmMs(): number {
    const now = this.#clock.now()
    let latest = Number.NEGATIVE_INFINITY
    for (const { heardAt, recoveredAt, closedAt } of this.#remotes.values())
      latest = Math.max(latest, closedAt ?? (now - heardAt >= limits.logHeardMs ? heardAt : recoveredAt))
    return now - latest
  }

  /** Returns the connected peers that could store a replica. */
  candidates(): { replica: ReplicaId; hasDisk: boolean }[] {
    const candidates = []
    for (const { replica, link, beat } of this.#remotes.values())
      if (replica !== undefined && link.open) candidates.push({ replica, hasDisk: beat?.hasDisk === true })
    return candidates
  }

  /** Returns the start time of a live peer . A failed dial ends its time to return. */
  runOf(peer: PeerId): number | undefined {
    if (this.#options.isUnreachable(peer)) return undefined
    const { replica, beat } = this.#identified(peer) ?? {}
    return replica !== undefined && this.isAlive(replica) ? beat?.run : undefined
  }

  /** Lists the replicas that are alive. */
  alive(): ReplicaId[] {
    return [...this.#remotes.values()].flatMap(({ replica }) => replica ?? []).filter((each) => this.isAlive(each))
  }

  replicaOf(peer: PeerId): ReplicaId | undefined {
    return this.#remotes.get(peer)?.replica
  }

  async close(): Promise<void> {
    await this.#links.close()
  }

  #sendHeartbeat(link: Link, heard?: Uint8Array): void {
    const { folder, hasDisk, run } = this.#options
    link.send(encodeLogFrame({ type: 'beat', folder, hasDisk, run, heard }))
  }

  #onOpen(link: Link): void {
    const returnedAt = this.#remotes.has(link.peer) ? this.#clock.now() : Number.NEGATIVE_INFINITY
    this.#remotes.set(link.peer, {
      link,
      outbox: new Outbox(link),
      pushes: new Pushes(link, this.#clock),
      assembly: new Assembly(),
      beat: undefined,
      replica: undefined,
      heardAt: this.#clock.now(),
      frames: 0,
      returnedAt,
      recoveredAt: returnedAt,
      closedAt: undefined,
      earlier: this.#identified(link.peer),
    })
    this.#sendHeartbeat(link)
  }

  #onFrame(link: Link, bytes: FrameBytes): void {
    const remote = this.#remotes.get(link.peer)
    if (remote?.link !== link) return
    try {
      const now = this.#clock.now()
      const wasSilent = now - remote.heardAt >= limits.logHeardMs
      if (wasSilent) remote.returnedAt = now
      if (wasSilent && remote.frames > 1) remote.recoveredAt = now
      remote.frames++
      remote.heardAt = now
      let frame = decodeLogFrame(bytes.subarray())
      if (frame?.type === 'piece') {
        const whole = remote.assembly.add(frame)
        frame = whole && decodeLogFrame(whole)
      }
      if (frame === undefined || frame.type === 'piece') return
      if (frame.type === 'beat') {
        const isNew = remote.beat === undefined
        remote.beat = frame
        remote.earlier = undefined
        remote.replica = replicaIdOf(link.peer, frame.folder)
        if (isNew) this.#options.onReachable(remote.replica)
        return
      }
      if (frame.type === 'batch') this.#options.onBatch(link.peer, frame.head, frame.body)
      else if (remote.replica !== undefined) this.#options.onMessage(remote.replica, frame.partition, frame.message)
    } catch (error) {
      if (!(error instanceof WireError)) throw error
      this.#options.onMisbehaved(link.peer, `sent an invalid log message: ${error.message}`)
    }
  }

  #forgetGone(): void {
    const now = this.#clock.now()
    for (const [peer, { closedAt = now }] of this.#remotes)
      if (now - closedAt > limits.logAbsentMs) this.#remotes.delete(peer)
  }
}

function tagOf(peer: PeerId): Buffer {
  const tag = Buffer.alloc(4)
  tag.writeUInt32LE(crc32(peer))
  return tag
}
