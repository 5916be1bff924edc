/** Says when the publishers of all protocols must wait, because disk or memory is short. The state is local. */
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
  collectGarbage?: Ports['collectGarbage']
  /** The watermark. The default is a share of the memory that the process may use. */
  memoryBytesMax: number | undefined
  onLimit: OnLimit
}

const mebibytes = (bytes: number) => `${Math.round(bytes / 2 ** 20)} MiB`

export class Pressure {
  /** When the current shortage began. */
  since = 0
  /** Called when `shortage` has changed. */
  readonly listeners = new Set<() => void>()
  readonly #options: PressureOptions
  readonly #timer: Timer | undefined
  readonly #offPresence: () => void
  #shortage: Shortage | undefined
  #endMemoryAlarm: (() => void) | undefined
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

  close(): void {
    this.#timer?.cancel()
    this.#offPresence()
  }

  #measureMemory(): void {
    const [{ memory, collectGarbage, onLimit }, max = 0] = [this.#options, this.memoryBytesMax]
    // A blocked peer allocates too little to cause a collection by itself.
    const collectEvery = Math.ceil(limits.memoryCollectMs / limits.memoryMeasureMs)
    if (this.#endMemoryAlarm !== undefined && ++this.#blockedMeasurements % collectEvery === 0) collectGarbage?.()
    const bytes = memory?.().memoryBytes ?? 0
    if (bytes > max) {
      const reason = `The process uses ${mebibytes(bytes)} of memory, above its watermark of ${mebibytes(max)}. Publishers are blocked until it uses less. Let consumers catch up, or raise --max-memory.`
      this.#endMemoryAlarm ??= onLimit('memoryWatermarkShare', reason)
    } else if (bytes < max * limits.memoryLiftShare) {
      this.#endMemoryAlarm?.()
      this.#endMemoryAlarm = undefined
    }
    this.#update()
  }

  #update(): void {
    const { space, members, clock } = this.#options
    const isDiskShort = space.isLow || space.isOverQuota || members.areLowOnDisk
    const shortage = this.#endMemoryAlarm !== undefined ? 'memory' : isDiskShort ? 'disk' : undefined
    if (shortage === this.#shortage) return
    if (this.#shortage === undefined) this.since = clock.now()
    this.#shortage = shortage
    for (const act of this.listeners) act()
  }
}
