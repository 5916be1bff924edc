/**
 * The part of a client connection that all protocols share: the login deadline, heartbeats, pausing when memory or disk
 * is short, and closing. Each protocol supplies a `Conversation`, which reads and writes its frames.
 */

import { afterAwake, afterBoth, Wakeup, waitAtMost } from '../../base/async.ts'
import { limits } from '../../base/limits.ts'
import type { ConnectionInfo, Multiplexed, OpenConnection } from '../../broker/connections.ts'
import { BrokerError, brokerErrors } from '../../broker/errors.ts'
import type { Shortage } from '../../broker/pressure.ts'
import type { Broker, Clock, Timer } from '../contract.ts'
import type { Connection as ServedConnection } from '../served.ts'
import { Attendance } from './attendance.ts'
import { Budget, type PeerBudget } from './budget.ts'
import { HeldInput } from './held-input.ts'
import type { Login } from './login.ts'
import { Outbox } from './outbox.ts'
import type { Pending } from './pending.ts'
import type { Stalls } from './stalls.ts'
import type { ByteStream, StreamEnds } from './stream.ts'
import { Throttle } from './throttle.ts'

export const closingReason = 'the peer is closing'
export const minorityReason = 'the peer cannot reach a majority of its cluster: connect to another peer'

export interface Conversation extends Multiplexed {
  /** Whether the protocol's producers send batches, which gives them a larger share of an overloaded peer. */
  readonly sendsBatches?: boolean
  onData(chunk: Buffer): void
  /** Called when the connection can take more deliveries. */
  onRoom(): void
  /** Called when the client's messages begin to wait for disk space or memory, and with undefined afterwards. */
  onBlocked?(shortage: Shortage | undefined): void
  /** Called when the client's messages begin or cease to wait for a second disk. The peer goes on reading. */
  onAlone?(isAlone: boolean): void
  /** Called repeatedly once the token has expired. Returns true if the client still gets the chance to renew it. */
  onExpired?(): boolean
  /** Called when this peer forces the connection to close. The conversation should send `reason` to the client. */
  onForced(reason: string): void
  onClosed(): void
  /** Called every few seconds, to renew the visibility timeouts of unsettled messages. */
  renew(now: number): void
  /** A conversation with several namespaces leaves `namespace` empty, and calls `enter` and `charge`. */
  describe(): ConversationStatus
}

export type ConversationStatus = Pick<ConnectionInfo, 'protocol' | 'namespace' | 'channels' | 'client'>

export interface Heartbeat {
  readonly ms: number
  /** How long the client may be silent. Default: two intervals. */
  readonly silenceMs?: number
  send(): void
}

export interface ConnectionParts {
  stream: ByteStream
  clock: Clock
  memory: PeerBudget
  served: ServedConnection
  leaving: Pending
  stalls: Pick<Stalls, 'current' | 'drained'>
  /** The listener's connections that may wait for their login without a deadline. */
  unnamed: Set<ClientConnection>
  broker: Pick<Broker, 'report' | 'pressure' | 'connections' | 'usage' | 'secondDisk' | 'checkConnectionQuota' | 'view'>
  onClosed(): void
}

export class ClientConnection implements OpenConnection {
  readonly #parts: ConnectionParts
  readonly name: string
  readonly clock: Clock
  readonly ends: StreamEnds
  readonly served: ServedConnection
  readonly #since: number
  readonly budget: Budget
  readonly outbox: Outbox
  /** Work that outlasts the connection, such as sending a will. A closing listener waits briefly for it. */
  readonly leaving: Pending
  readonly conversation: Conversation
  readonly namespaces = new Set<string>()
  /** The checks of the connection quota that `enter` has begun and that have not failed. */
  readonly #entering = new Map<string, Promise<void> | undefined>()
  readonly #throttle: Throttle
  readonly #input: HeldInput
  readonly #attendance: Attendance
  /** Empty before the login, and if the client can use several namespaces. */
  #soleNamespace = ''
  #login: Login | undefined
  #heartbeat: Heartbeat | undefined
  readonly #nextInput = new Wakeup()
  #timer: Timer
  #hangUp: Timer | undefined
  #expiry: Timer | undefined
  #lastActivityAt: number
  #lastBeatAt = 0
  #receivedBytes = 0
  #isPaused = false
  /** Set from the client's first message during a shortage. Resolves when the shortage or the connection ends. */
  #blocking: PromiseWithResolvers<void> | undefined
  #isAlone = false
  #heldBytes = 0
  #partialBytes = 0
  #isEnding = false

  constructor(parts: ConnectionParts, converse: (connection: ClientConnection) => Conversation) {
    const { stream, clock, memory } = parts
    this.#parts = parts
    this.clock = clock
    this.ends = stream.ends
    const { remoteHost, remotePort, localHost, localPort } = stream.ends
    this.name = `${remoteHost}:${remotePort} -> ${localHost}:${localPort}`
    this.served = parts.served
    this.leaving = parts.leaving
    this.#since = this.#lastActivityAt = clock.now()
    this.budget = new Budget(memory, {
      onChange: () => this.#updatePaused(),
      onRoom: () => this.outbox.announceRoom(),
      onSettled: () => this.conversation.onRoom(),
      onEvicted: () => this.#onEvicted(),
    })
    const { view } = parts.broker
    this.outbox = new Outbox({ stream, clock, view, budget: this.budget, onRoom: () => this.conversation.onRoom() })
    this.#input = new HeldInput({
      onData: (chunk) => this.#onData(chunk),
      onClosed: () => this.#onClosed(),
      onChange: () => this.#updatePaused(),
      onFailed: (error) => {
        clock.tasks.report('read from a client', error, brokerErrors)
        this.force(minorityReason)
      },
    })
    this.#throttle = new Throttle(parts.broker.usage, clock, () => this.#updatePaused())
    this.#timer = afterAwake(clock, limits.clientLoginMs, () => stream.destroy())
    this.#attendance = new Attendance(clock, parts.stalls)
    this.conversation = converse(this)
    if (this.conversation.sendsBatches) this.#throttle.enlarge()
    stream.start({
      onData: (chunk) => {
        this.#lastActivityAt = clock.now()
        // A login sees every change of the users that was confirmed before the client connected.
        const isFirst = this.#receivedBytes === 0
        this.#receivedBytes += chunk.length
        const viewing = this.#isEnding ? undefined : isFirst ? view.barrier() : view.fresh()
        this.#input.add(chunk, afterBoth(viewing, this.#attendance.onChunk(chunk.length)))
        if (this.#input.isFull) this.#updatePaused()
      },
      onSent: () => {
        if (this.#isPaused) this.#lastActivityAt = clock.now()
        this.outbox.onSent()
      },
      onPartial: (bytes) => this.#onPartial(bytes),
      onPong: () => clock.tasks.run('note a pong', this.#onPong()),
      onEnding: () => this.linger(),
      onClosed: () => this.#input.onClosed(),
    })
  }

  get isEnding(): boolean {
    return this.#isEnding || this.#input.hasEnded
  }

  /** When the client was last known to be sending, and whether it can be expected to wait for the answer still. */
  get heard(): { at: number; isPrompt: boolean } {
    return { at: this.#attendance.heardAt, isPrompt: this.#attendance.isPrompt }
  }

  /** Sends a heartbeat, and waits a moment for any input. This is for protocols whose clients answer heartbeats. */
  async ping(): Promise<void> {
    const isAnswered = await this.#pingOnce()
    // The first input after a stall may have been sent before the stall, so only a second answer is a sign of life.
    if (isAnswered && !this.#attendance.isPrompt) await this.#pingOnce()
  }

  async #pingOnce(): Promise<boolean> {
    this.#heartbeat?.send()
    const answer = this.#nextInput.next().then(() => true)
    return (await waitAtMost(this.clock, limits.clientPromptMs, answer)) ?? false
  }

  async #onPong(): Promise<void> {
    await this.#attendance.onChunk(0)
    this.#nextInput.wake()
  }

  /** Whether the client left before this peer got to its input. Only the input that expects no answer still counts. */
  get isAbandoned(): boolean {
    return this.#attendance.isAbandoned
  }

  /** Whether the client has left after waiting in vain. It may have gone on through another peer. */
  get hasGivenUp(): boolean {
    return this.isAbandoned || (this.isEnding && !this.#attendance.isPrompt)
  }

  /**
   * Call this before a request that changes or removes something. A peer that is cut off then waits here, and not in
   * the middle of the request. Resolves with false if the client has left meanwhile. Undefined without a strict view.
   */
  awaitsChange(): Promise<boolean> | undefined {
    const askedAt = this.clock.now()
    const hasLeft = () => this.hasGivenUp || (this.isEnding && this.clock.now() - askedAt > limits.clientStallMs)
    return this.#parts.broker.view.barrier()?.then(() => !hasLeft())
  }

  describe(): Omit<ConnectionInfo, 'peer'> {
    const { certifiedName: _, ...ends } = this.ends
    const state = this.#blocking ? 'blocked' : this.#isPaused ? 'flow' : 'running'
    const user = this.#login?.user.name.slice(0, limits.userNameCharsMax) ?? ''
    const status = this.conversation.describe()
    const namespace = status.namespace || (this.namespaces.values().next().value ?? '')
    const traffic = { receivedBytes: this.#receivedBytes, sentBytes: this.outbox.sentBytes }
    return { ...status, namespace, ...ends, ...traffic, name: this.name, user, state, since: this.#since }
  }

  /**
   * Marks the login as complete and cancels the login deadline.
   *
   * If `heartbeat` is given, the connection calls `heartbeat.send` twice per heartbeat interval. The connection then
   * also closes if the client is silent for too long.
   */
  open(login: Login, heartbeat?: Heartbeat): void {
    if (this.#isEnding) return
    this.#login = login
    this.#parts.unnamed.delete(this)
    this.#soleNamespace = this.conversation.describe().namespace
    if (this.#soleNamespace !== '') this.namespaces.add(this.#soleNamespace)
    this.#parts.broker.connections.open.add(this)
    this.#beat(heartbeat)
    this.checkLogin()
  }

  /** Replaces the login deadline with heartbeats, unless too many connections already wait for their login. */
  awaitLogin(heartbeat: Heartbeat | undefined): void {
    const { unnamed } = this.#parts
    if (this.#isEnding || unnamed.size >= limits.clientUnnamedMax) return
    unnamed.add(this)
    this.#beat(heartbeat)
  }

  #onPartial(bytes: number): void {
    const more = bytes - this.#partialBytes
    this.#partialBytes = bytes
    this.#lastActivityAt = this.clock.now()
    if (more <= 0) this.budget.release(-more)
    else if (this.#login === undefined && bytes > limits.webSocketGreetingBytesMax) this.destroy()
    else if (this.budget.keep(more)) this.budget.onProgress()
    else this.destroy()
  }

  #beat(heartbeat: Heartbeat | undefined): void {
    this.#timer.cancel()
    this.#heartbeat = heartbeat
    this.#lastBeatAt = this.clock.now()
    if (heartbeat !== undefined) this.#timer = this.clock.every(heartbeat.ms / 2, () => this.#onHeartbeat(heartbeat))
  }

  /**
   * Adds a namespace to a connection that can use several. Call this after checking the user's permissions. Rejects
   * with `BrokerError` if the namespace or its tenant has reached its quota of connections.
   */
  async enter(namespace: string): Promise<void> {
    if (!this.#entering.has(namespace)) {
      if (this.namespaces.size >= limits.connectionNamespacesMax)
        throw new BrokerError('quota', { kind: 'namespace', namespace, name: namespace })
      this.namespaces.add(namespace)
      const checking = this.#parts.broker.checkConnectionQuota(namespace)?.catch((error) => {
        this.namespaces.delete(namespace)
        this.#entering.delete(namespace)
        throw error
      })
      this.#entering.set(namespace, checking)
    }
    await this.#entering.get(namespace)
  }

  /** Counts received bytes towards the rate of a namespace. Only a connection with several namespaces needs this. */
  charge(namespace: string, bytes: number): void {
    this.#throttle.charge(namespace, bytes)
  }

  /** Cancels the login deadline of a client that needs no login. */
  keepOpen(): void {
    if (this.#login === undefined && !this.#isEnding) this.#timer.cancel()
  }

  get isExpired(): boolean {
    const token = this.#login?.token
    return token !== undefined && this.clock.now() >= token.expiresAt
  }

  /** Closes the connection if its token has expired, or its user was deleted or has lost one of its namespaces. */
  checkLogin(): void {
    if (this.#login === undefined || this.#isEnding) return
    const { user, token } = this.#login
    // The next call of `renew` may come after the token's end.
    const leftMs = token === undefined ? 0 : token.expiresAt - this.clock.now()
    this.#expiry?.cancel()
    if (leftMs > 0 && leftMs < 2 * limits.clientRenewMs)
      this.#expiry = this.clock.after(leftMs, () => this.checkLogin())
    if (!this.#login.isValid()) this.force(`user '${user.name}' is deleted`)
    else if (this.isExpired && !this.conversation.onExpired?.()) this.force('the token has expired')
    else if (![...this.namespaces].every((namespace) => user.mayEnter(namespace)))
      this.force(`user '${user.name}' has no permissions in this namespace`)
  }

  /** Call this every `limits.clientRenewMs`. */
  renew(now: number): void {
    this.#parts.broker.view.keepFresh()
    if (this.#login?.token !== undefined) this.checkLogin()
    const isAlone = (this.#isAlone || this.#heldBytes >= 1) && this.#parts.broker.secondDisk.isMissing
    if (isAlone !== this.#isAlone && !this.#blocking) this.conversation.onAlone?.(isAlone)
    this.#isAlone = isAlone
    this.conversation.renew(now)
  }

  /**
   * Adds `bytes` to the total that the client has published but the peer has not stored yet. To subtract from that
   * total, pass a negative number.
   */
  hold(bytes: number): void {
    if (bytes > 0 && this.#parts.broker.pressure.shortage === 'memory') this.#block()
    if (bytes > 0) this.#throttle.isPublishing = true
    this.#heldBytes += bytes
    this.budget.hold(bytes)
  }

  /**
   * Call this before each message. Returns a promise while publishers are blocked. The peer goes on reading, so that
   * acknowledgements arrive. With `mayRefuse`, the promise rejects with `StorageFull` if the shortage lasts.
   */
  admit(mayRefuse = false): Promise<void> | undefined {
    const { pressure } = this.#parts.broker
    if (pressure.shortage === undefined || this.#isEnding) return undefined
    const lifted = this.#block().promise
    return mayRefuse ? pressure.waitOrRefuse(lifted) : lifted
  }

  /** Undefined unless the client is blocked. Also resolves if the connection is lost. */
  get unblocked(): Promise<void> | undefined {
    return this.#blocking?.promise
  }

  onPressure(): void {
    if (this.#blocking === undefined) return
    if (this.#parts.broker.pressure.shortage === undefined) {
      this.#blocking.resolve()
      this.#blocking = undefined
      if (!this.#isEnding) this.conversation.onBlocked?.(undefined)
    }
    this.#updatePaused()
  }

  /**
   * Gives the client a limited time to read the reason for the disconnect and to close the connection. After that time,
   * the connection is destroyed.
   */
  linger(): void {
    if (this.#isEnding) return
    this.#isEnding = true
    this.#parts.broker.connections.open.delete(this)
    this.#timer.cancel()
    this.#timer = afterAwake(this.clock, limits.clientLoginMs, () => this.destroy())
  }

  /** Sends the remaining output, and closes the connection. */
  end(): void {
    this.linger()
    this.outbox.end()
  }

  /**
   * Sends the reply to a client's goodbye, and gives the client a moment to close the socket first. A client that reads
   * in a separate thread would take an earlier end for a lost connection.
   */
  endAfterClient(): void {
    if (this.#isEnding) return void this.end()
    this.linger()
    this.outbox.finish()
    this.#hangUp = afterAwake(this.clock, limits.clientCloseMs, () => this.end())
  }

  /** Sends the reason to the client, and closes the connection. */
  force(reason: string): void {
    this.conversation.onForced(reason)
    this.end()
  }

  destroy(): void {
    this.#parts.stream.destroy()
  }

  #onData(chunk: Buffer): void {
    if (this.#input.hasEnded) this.#attendance.onLeftBehind()
    const namespace = this.#soleNamespace
    this.conversation.onData(chunk)
    this.#nextInput.wake()
    if (namespace !== '' && !this.#isEnding) this.#throttle.collect(namespace, chunk.length)
  }

  #block(): PromiseWithResolvers<void> {
    if (this.#blocking === undefined) {
      this.#blocking = Promise.withResolvers()
      this.conversation.onBlocked?.(this.#parts.broker.pressure.shortage)
      this.#updatePaused()
    }
    return this.#blocking
  }

  #updatePaused(): void {
    const lacksMemory = this.#blocking !== undefined && this.#parts.broker.pressure.shortage === 'memory'
    const isPaused =
      lacksMemory ||
      (this.#input.isFull && !this.#attendance.mustRead) ||
      this.#throttle.mustPause ||
      this.budget.mustPause(this.#isPaused)
    if (isPaused === this.#isPaused) return
    this.#isPaused = isPaused
    this.#lastActivityAt = this.clock.now()
    this.#parts.stream.setPaused(isPaused)
  }

  #onHeartbeat({ ms, silenceMs = 2 * ms, send }: Heartbeat): void {
    // A pause of this process does not count as silence, because what arrived in that time has not been read yet.
    const now = this.clock.now()
    const suspendedMs = Math.max(0, now - this.#lastBeatAt - ms / 2)
    this.#lastActivityAt = Math.min(now, this.#lastActivityAt + suspendedMs)
    this.#lastBeatAt = now
    // While reading is paused, we cannot see the client's heartbeats, so the heartbeat timeout normally does not apply.
    // It does apply if the client has left too much output unread (`isUnread`). In that case, the client times out when
    // it stops reading its output.
    const isSilenceExpected = this.#isPaused && !this.budget.isUnread
    if (!isSilenceExpected && now - this.#lastActivityAt > silenceMs) this.destroy()
    else if (this.outbox.isEmpty) send()
  }

  #onEvicted(): void {
    const why = 'it held memory that other clients needed, and neither read its messages nor finished its transactions'
    const reason = `the connection from ${this.ends.remoteHost} was closed: ${why}`
    const isReading = this.outbox.isEmpty
    const end = this.#parts.broker.report({
      type: 'limit-reached',
      limit: 'allClientsBytesMax',
      reason,
      time: this.clock.now(),
    })
    // `report` has added a warning to the peer's status, and `end()` clears that warning. Clear it immediately, because
    // closing the connection solves the problem.
    end()
    this.force(why)
    if (!isReading) this.destroy()
  }

  #onClosed(): void {
    this.#isEnding = true
    this.#timer.cancel()
    this.#hangUp?.cancel()
    this.#expiry?.cancel()
    this.#parts.broker.connections.open.delete(this)
    this.#parts.unnamed.delete(this)
    this.#blocking?.resolve()
    this.#throttle.release()
    this.outbox.discard()
    this.budget.close()
    this.served.close()
    this.#parts.onClosed()
    this.conversation.onClosed()
  }
}
