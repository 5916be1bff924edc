import { AbstractMultiaddrConnection } from '@libp2p/utils'
import type { Uint8ArrayList } from 'uint8arraylist'
import type { SimHost, SimNetwork } from './network.ts'

/** A write that takes longer than this to transmit arrives in several pieces. */
const pieceMs = 100

/** Writes are merged into a segment only up to this size, or data would arrive faster than the link allows. */
const segmentBytesMax = 16 * 1024

/** TCP's initial retransmission timeout, as on Linux. The timeout doubles with each retransmission. */
const resendMs = 200

/** The payload of one TCP packet on Ethernet. */
const packetBytes = 1_448

export type ConnectionInit = ConstructorParameters<typeof AbstractMultiaddrConnection>[0]

/** One end of a connection, including the data in transit to the other end. */
export class ConnectionEnd extends AbstractMultiaddrConnection {
  readonly from: string
  readonly to: string
  other: ConnectionEnd | undefined
  readonly #network: SimNetwork
  readonly #here: SimHost
  readonly #there: SimHost
  /** The time at which the link finishes transmitting all data written so far. */
  #sentAt = 0
  #lastArrival = 0
  #inFlight = 0
  /**
   * The segment started at the current instant. Further writes can join it, just as a kernel coalesces small writes.
   */
  #segment: { at: number; pieces: Uint8Array[]; bytes: number } | undefined
  /** The pending arrivals at the other end, in the order in which they were sent and will arrive. */
  #underWay: (() => void)[] = []
  /** The number of arrivals that are held back because the link is cut. */
  #held = 0
  #heldSince = 0
  /** True if the link has healed, but the held-back data is still waiting for TCP's next retransmission. */
  #isStalled = false
  #silent = false

  constructor(network: SimNetwork, init: ConnectionInit, here: SimHost, there: SimHost) {
    super(init)
    this.#network = network
    this.#here = here
    this.#there = there
    this.from = here.name
    this.to = there.name
  }

  sendData(data: Uint8ArrayList): { sentBytes: number; canSendMore: boolean } {
    // A crash stops the timers of a process, but not the promises that it awaits.
    if (this.#here.dead) return { sentBytes: data.length, canSendMore: false }
    const bytes = Buffer.concat([...data], data.length)
    this.#network.onSend?.(this.from, this.to, bytes)
    const { bytesPerSecond } = this.#network.qualityOf(this.from, this.to)
    this.#network.bytes += bytes.length
    this.#inFlight += bytes.length
    if (this.#inFlight > this.#network.peakInFlight) this.#network.peakInFlight = this.#inFlight
    const pieceBytes = Math.max(segmentBytesMax, Math.floor((bytesPerSecond * pieceMs) / 1000))
    for (let at = 0; at < bytes.length; at += pieceBytes)
      this.#sendPiece(bytes.subarray(at, at + pieceBytes), bytesPerSecond)
    return { sentBytes: bytes.length, canSendMore: this.#inFlight < this.#network.bufferBytes }
  }

  #sendPiece(bytes: Uint8Array, bytesPerSecond: number): void {
    const { time } = this.#network
    this.#sentAt = Math.max(this.#sentAt, time.now()) + (bytes.length * 1000) / bytesPerSecond
    const open = this.#segment
    if (open !== undefined && open.at === time.now() && open.bytes + bytes.length <= segmentBytesMax) {
      open.pieces.push(bytes)
      open.bytes += bytes.length
    } else {
      const segment = { at: time.now(), pieces: [bytes], bytes: bytes.length }
      this.#segment = segment
      this.#arrive(() => this.#onSegment(segment.pieces), this.#lossMs(bytes.length))
    }
  }

  /**
   * Returns the delay that packet loss adds to a segment, and so to all later data. Each loss costs a retransmission
   * timeout, which is the worst case: real TCP often retransmits sooner.
   */
  #lossMs(bytes: number): number {
    const { random } = this.#network
    const { loss = 0, delayMs } = this.#network.qualityOf(this.from, this.to)
    if (loss === 0 || !random.chance(1 - (1 - loss) ** Math.ceil(bytes / packetBytes))) return 0
    const timeoutMs = resendMs + delayMs + this.#network.qualityOf(this.to, this.from).delayMs
    let ms = timeoutMs
    while (ms < this.#network.resetAfterMs && random.chance(loss)) ms = 2 * ms + timeoutMs
    return ms
  }

  #onSegment(pieces: Uint8Array[]): void {
    const bytes = pieces.length === 1 ? (pieces[0] as Uint8Array) : Buffer.concat(pieces)
    this.#inFlight -= bytes.length
    const { other } = this
    if (other !== undefined && (other.status === 'open' || other.readStatus !== 'closed')) {
      this.#network.onArrive?.(this.from, this.to, bytes)
      other.onData(bytes)
    }
    if (this.writableNeedsDrain && this.#inFlight < this.#network.bufferBytes / 2)
      this.#network.time.as(this.#here, () => this.safeDispatchEvent('drain'))
  }

  sendReset(): void {
    this.resetOther()
  }

  async sendClose(): Promise<void> {
    this.#arrive(() => this.other?.onTransportClosed())
  }

  sendPause(): void {}

  sendResume(): void {}

  resetOther(): void {
    // A reset does not wait for the retransmission of lost data.
    if (this.#held > 0 && !this.#network.isCut(this.from, this.to)) {
      this.#held = 0
      this.#underWay = []
    }
    this.#arrive(() => this.other?.onTransportClosed(new Error('connection reset by peer')))
  }

  goSilent(): void {
    this.#silent = true
    this.#underWay = []
  }

  /**
   * Resets this end. The reset runs in this end's simulated process, so the work it triggers ends with that process.
   */
  breakNow(): void {
    const broken = () => this.onTransportClosed(new Error('connection reset'))
    this.#network.time.set(broken, 0, undefined, this.#here)
  }

  onLinkChange(): void {
    const { time, resetAfterMs } = this.#network
    if (this.#held === 0 || this.#isStalled || this.#network.isCut(this.from, this.to)) return
    const heldMs = time.now() - this.#heldSince
    if (heldMs > resetAfterMs) {
      this.breakNow()
      this.other?.breakNow()
      return
    }
    let at = resendMs
    while (at < heldMs) at = 2 * at + resendMs
    this.#isStalled = true
    time.set(() => this.#onResent(), at - heldMs, undefined, this.#there)
  }

  #onResent(): void {
    this.#isStalled = false
    if (this.#network.isCut(this.from, this.to)) return
    const held = this.#held
    this.#held = 0
    for (let i = 0; i < held; i++) this.#takeTime()
  }

  /** Runs `act` in the other end's process after the link's delay, preserving the order of calls. */
  #arrive(act: () => void, lossMs = 0): void {
    if (this.#silent) return
    this.#underWay.push(act)
    this.#takeTime(lossMs)
  }

  #takeTime(lossMs = 0): void {
    const { time } = this.#network
    const due = Math.max(
      this.#lastArrival,
      Math.max(this.#sentAt, time.now()) + this.#network.delay(this.from, this.to) + lossMs,
    )
    this.#lastArrival = due
    time.set(() => this.#onDue(), due - time.now(), undefined, this.#there)
  }

  #onDue(): void {
    if (this.#silent) return
    if (this.#held > 0 || this.#network.isCut(this.from, this.to)) {
      if (this.#held++ === 0) this.#heldSince = this.#network.time.now()
    } else this.#underWay.shift()?.()
  }
}
