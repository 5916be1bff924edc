/** Says when the publishers of all protocols must wait, because disk or memory is short. The state is local. */
import { waitAtMost } from '../base/async.ts'
import { GrapevineError } from '../base/errors.ts'
import { limits } from '../base/limits.ts'
import type { Clock, Ports, Timer } from '../base/ports.ts'
import type { Members } from '../cluster/members/members.ts'
import type { OnLimit } from '../messaging/topic/stall-alerts.ts'
import type { Presence } from '../network/presence/presence.ts'
import type { DiskSpace } from '../storage/store/space.ts'

export type Shortage = 'disk' | 'memory'

export interface PressureOptions {
  space: DiskSpace
  members: Pick<Members, 'areLowOnDisk'>
  presence: Pick<Presence, 'onChange'>
  clock: Clock
  memory: Ports['memory']
  heap?: Ports['heap']
  collectGarbage?: Ports['collectGarbage']
  /** The watermark. The default is a share of the memory that the process may use. */
  memoryBytesMax: number | undefined
  onLimit: OnLimit
}

const mebibytes = (bytes: number) => `${Math.round(bytes / 2 ** 20)} MiB`

export class Pressure {
  /** Called when `shortage` has changed. */
  readonly listeners = new Set<() => void>()
  readonly #options: PressureOptions
  readonly #timer: Timer | undefined
  readonly #offPresence: () => void
  #shortage: Shortage | undefined
  #since = 0
  #memoryAlarm: { end(): void; lifted: PromiseWithResolvers<void> } | undefined
  #blockedMeasurements = 0

  constructor(options: PressureOptions) {
    this.#options = options
    options.space.onChange(() => this.#update())
    this.#offPresence = options.presence.onChange(() => this.#update())
    this.#timer = options.memory && options.clock.every(limits.memoryMeasureMs, () => this.#measureMemory())
    this.#update()
  }

  get shortage(): Shortage | undefined {
    return this.#shortage
  }

  /** Undefined if the memory cannot be measured. */
  get memoryBytesMax(): number | undefined {
    const { memory, memoryBytesMax } = this.#options
    return memory && (memoryBytesMax ?? Math.floor(memory().memoryBytesMax * limits.memoryWatermarkShare))
  }

  /** Undefined unless memory is short. */
  get memoryLifted(): Promise<void> | undefined {
    return this.#memoryAlarm?.lifted.promise
  }

  /** Waits for `lifted`, but rejects with `StorageFull` once the shortage has lasted `limits.clientBlockedMs`. */
  async waitOrRefuse(lifted: Promise<void>): Promise<void> {
    const { clock } = this.#options
    const leftMs = this.#since + limits.clientBlockedMs - clock.now()
    if (leftMs > 0) await waitAtMost(clock, leftMs, lifted)
    if (this.#shortage === undefined) return
    const sentence = `The peer is low on ${this.#shortage}. Let consumers catch up, and then send again.`
    throw new GrapevineError('StorageFull', sentence, { path: this.#shortage })
  }

  /** Call this before an HTTP request stores messages. A shortage of disk space is left to the store. */
  admitRequest(): Promise<void> | undefined {
    return this.memoryLifted && this.waitOrRefuse(this.memoryLifted)
  }

  close(): void {
    this.#memoryAlarm?.lifted.resolve()
    this.#timer?.cancel()
    this.#offPresence()
  }

  #measureMemory(): void {
    const [{ memory, collectGarbage, onLimit }, max = 0] = [this.#options, this.memoryBytesMax]
    // A blocked peer allocates too little to cause a collection by itself.
    const collectEvery = Math.ceil(limits.memoryCollectMs / limits.memoryMeasureMs)
    if (this.#memoryAlarm !== undefined && ++this.#blockedMeasurements % collectEvery === 0) collectGarbage?.()
    const bytes = memory?.().memoryBytes ?? 0
    // Much of a full heap may be garbage.
    if (this.#memoryAlarm === undefined && this.#heapShare() > 1) collectGarbage?.()
    const heapShare = this.#heapShare()
    if (bytes > max || heapShare > 1) {
      const [cause, option] =
        bytes > max
          ? [`The process uses ${mebibytes(bytes)} of memory, above its watermark of ${mebibytes(max)}`, '--max-memory']
          : ['The JavaScript heap is nearly full', '--max-old-space-size in NODE_OPTIONS']
      const reason = `${cause}. Publishers are blocked until it uses less. Let consumers catch up, or raise ${option}.`
      this.#memoryAlarm ??= { end: onLimit('memoryWatermarkShare', reason), lifted: Promise.withResolvers() }
    } else if (bytes < max * limits.memoryLiftShare && heapShare < limits.memoryLiftShare) {
      this.#memoryAlarm?.end()
      this.#memoryAlarm?.lifted.resolve()
      this.#memoryAlarm = undefined
    }
    this.#update()
  }

  /** Returns the use of the heap as a share of its watermark. */
  #heapShare(): number {
    const heap = this.#options.heap?.()
    return heap === undefined ? 0 : heap.bytes / (heap.bytesMax * limits.memoryHeapShare)
  }

  #update(): void {
    const { space, members, clock } = this.#options
    const isDiskShort = space.isLow || space.isOverQuota || members.areLowOnDisk
    const shortage = this.#memoryAlarm !== undefined ? 'memory' : isDiskShort ? 'disk' : undefined
    if (shortage === this.#shortage) return
    if (this.#shortage === undefined) this.#since = clock.now()
    this.#shortage = shortage
    for (const act of this.listeners) act()
  }
}
