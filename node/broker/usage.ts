/**
 * Measures how much of their quotas on rate and storage the namespaces and tenants use. The rate is counted on each
 * peer alone. The storage is the largest amount that any one peer stores. See docs/operate/security.md, "Quotas".
 */
import { z } from 'zod'
import { limits } from '../base/limits.ts'
import type { Clock, Ports, Timer } from '../base/ports.ts'
import type { Subject } from '../cluster/members/calls.ts'
import type { Connections } from './connections.ts'
import { BrokerError } from './errors.ts'
import { FairShare, type Publisher } from './fair-share.ts'
import { type Holder, includes, type Tenancy } from './tenancy.ts'

const storageCalls: Subject<Holder, number> = {
  name: 'measure-storage',
  request: z.object({ kind: z.enum(['namespace', 'tenant']), name: z.string() }),
  answer: z.number().min(0),
}

export interface UsageOptions {
  tenancy: Tenancy
  connections: Pick<Connections, 'serve' | 'askOthers'>
  /** A monotonic clock. */
  clock: Clock
  load?: Ports['load']
  isDelivering(): boolean
  /** Yields the size of each topic, queue and partition that this peer stores. */
  stored(): Iterable<{ namespace: string; bytes: number }>
}

interface Measurement {
  here: number
  elsewhere: number
  /** Runs until the next measurement is due. */
  timer: Timer | undefined
}

export class Usage {
  readonly #options: UsageOptions
  /** For each holder, the time at which the rate `max` has paid for all the bytes that its clients have sent. */
  readonly #debts = new Map<string, { max: number; paidAt: number }>()
  readonly #measurements = new Map<string, Measurement>()
  readonly #fairShare: FairShare
  #isClosed = false

  constructor(options: UsageOptions) {
    this.#options = options
    this.#fairShare = new FairShare(options.clock, options.load, options.isDelivering)
    options.connections.serve(storageCalls, (holder) => this.#storedHere(holder))
  }

  /**
   * Counts bytes that a client has sent. Returns for how many ms the peer must now stop reading from the client.
   * Without a `publisher`, only quotas apply.
   */
  charge(namespace: string, bytes: number, publisher?: Publisher): number {
    const { tenancy, clock } = this.#options
    let waitMs = 0
    for (const allowance of tenancy.allowances(namespace, 'maxBytesPerSecond')) {
      const [key, now] = [keyOf(allowance), clock.now()]
      const [debt, { max }] = [this.#debts.get(key), allowance]
      // A debt from the time of another rate no longer counts.
      const before = debt?.max === max ? debt.paidAt : Number.NEGATIVE_INFINITY
      const paidAt = Math.max(before, now - limits.quotaBurstMs) + (1_000 * bytes) / max
      this.#debts.set(key, { max, paidAt })
      waitMs = Math.max(waitMs, paidAt - now)
    }
    return publisher ? Math.max(waitMs, this.#fairShare.charge(namespace, bytes, publisher, waitMs)) : waitMs
  }

  /** Waits for the time that `charge` has returned. Ends early if an administrator changes the rate meanwhile. */
  wait(namespace: string, ms: number, onOver: () => void): Timer {
    const { tenancy, clock } = this.#options
    const rates = () => String(tenancy.allowances(namespace, 'maxBytesPerSecond').map(({ max }) => max))
    const [before, endsAt] = [rates(), clock.now() + ms]
    const check = () => {
      const leftMs = endsAt - clock.now()
      if (leftMs < 1 || this.#isClosed || rates() !== before) onOver()
      else timer = clock.after(Math.min(leftMs, limits.quotaMeasureMs), check)
    }
    let timer = clock.after(Math.min(ms, limits.quotaMeasureMs), check)
    return { cancel: () => timer.cancel() }
  }

  /** Throws `BrokerError` if the namespace or its tenant has reached its quota of storage. */
  requireStorage(namespace: string): void {
    for (const allowance of this.#options.tenancy.allowances(namespace, 'maxStorageBytes')) {
      const measurement = this.#measurements.get(keyOf(allowance)) ?? { here: 0, elsewhere: 0, timer: undefined }
      if (measurement.timer === undefined) this.#measure(allowance, namespace, measurement)
      if (Math.max(measurement.here, measurement.elsewhere) >= allowance.max)
        throw new BrokerError('quota', { kind: 'storage', namespace, name: allowance.name })
    }
  }

  close(): void {
    this.#isClosed = true
    this.#fairShare.close()
    for (const { timer } of this.#measurements.values()) timer?.cancel()
  }

  #measure({ kind, name }: Holder, namespace: string, measurement: Measurement): void {
    if (this.#isClosed) return
    const { connections, clock, tenancy } = this.#options
    const holder = { kind, name }
    this.#measurements.set(keyOf(holder), measurement)
    measurement.here = this.#storedHere(holder)
    connections
      .askOthers(storageCalls, holder)
      .then((sizes) => {
        measurement.elsewhere = Math.max(0, ...sizes)
      })
      .catch(clock.tasks.reporting('measure the storage on other peers'))
    measurement.timer = clock.after(limits.quotaMeasureMs, () => {
      measurement.timer = undefined
      const max = tenancy.allowances(namespace, 'maxStorageBytes').find((each) => each.kind === kind)?.max
      if (max === undefined) this.#measurements.delete(keyOf(holder))
      // Keep measuring while the quota is reached, so that no message is refused because of an old measurement.
      else if (measurement.elsewhere >= max) this.#measure(holder, namespace, measurement)
    })
  }

  #storedHere(holder: Holder): number {
    let sum = 0
    for (const { namespace, bytes } of this.#options.stored()) if (includes(holder, namespace)) sum += bytes
    return sum
  }
}

function keyOf({ kind, name }: Holder): string {
  return `${kind} ${name}`
}
