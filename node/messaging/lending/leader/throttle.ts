/**
 * Limits a queue's deliveries: how many are in flight, and how many begin within any one period, in total and for each
 * tenant. The index counts the messages in flight, and sets aside the messages of a tenant that is at its limit.
 */
import { limits } from '../../../base/limits.ts'
import { getOrAdd } from '../../../base/wire/maps.ts'
import { peerOf } from '../../log/consensus/replica-id.ts'
import { noRules, type Rules } from '../rules.ts'
import type { QueueLeader } from './leader.ts'
import { Stopwatch } from './stopwatch.ts'

const periodMsDefault = 1_000

export class Throttle {
  /** Whether any limit or pause is in force. */
  isActive = false
  readonly #leader: QueueLeader
  readonly #stopwatch: Stopwatch
  #rules: Rules = noRules
  /** The deliveries of the last period are those from `#first` on. Their times are on the stopwatch. */
  #recent: { readonly at: number; readonly tenant: string | undefined }[] = []
  #first = 0
  /** The tenants of the loans that wait for their commit, by request. */
  readonly #unsent = new Map<object, (string | undefined)[]>()
  #unsentCount = 0
  readonly #byTenant = new Map<string, number>()
  /**
   * The deliveries of the previous leader's last period. Only their number is stored, so all count as made at the time
   * of the last, and for every tenant.
   */
  #inherited: { readonly at: number; readonly count: number } | undefined

  constructor(leader: QueueLeader) {
    const { logs, state } = leader
    const { rated } = state.facts
    this.#leader = leader
    this.#stopwatch = new Stopwatch(logs.steady, () => leader.isCurrent)
    state.index.isHeldBack = (tenant) => this.isActive && this.#isAtLimit(tenant)
    if (rated === undefined) return
    // Either clock may have been set since, and waiting too long is better than exceeding the rate.
    const doubtMs = limits.clockAheadMsMax + Math.max(0, logs.topics.behindMs(rated.by))
    const agoMs = Math.max(0, logs.clock.now() - rated.at - doubtMs)
    this.#inherited = { at: this.#stopwatch.read() - agoMs, count: rated.count }
  }

  /** How many more messages may be lent now. */
  get room(): number {
    if (!this.isActive) return Number.POSITIVE_INFINITY
    const { maxInFlight = Number.POSITIVE_INFINITY, maxRate = limits.queueRatedMax } = this.#rules
    const { state } = this.#leader
    return this.#pauseMs > 0 ? 0 : Math.max(0, Math.min(maxInFlight - state.index.counts.lent, maxRate - this.#count))
  }

  get limitsTenants(): boolean {
    return (this.#rules.maxInFlightPerTenant ?? this.#rules.maxRatePerTenant) !== undefined
  }

  /** The time until a limit next eases by itself. */
  get waitMs(): number {
    const { state } = this.#leader
    if (!this.isActive || state.index.counts.ready === 0) return Number.POSITIVE_INFINITY
    const oldestAt = (this.#inherited ?? this.#recent[this.#first])?.at ?? Number.POSITIVE_INFINITY
    return this.#pauseMs > 0 ? this.#pauseMs : oldestAt + this.#periodMs - this.#stopwatch.read()
  }

  admits(offset: number): boolean {
    if (!this.isActive) return true
    const tenant = this.#leader.state.index.tenantOf(offset)
    return this.room > 0 && (tenant === undefined || !this.#isAtLimit(tenant))
  }

  onLent(offset: number, request: object): void {
    const { maxRate, maxRatePerTenant } = this.#rules
    if ((maxRate ?? maxRatePerTenant) === undefined) return
    const { state, now, logs } = this.#leader
    const tenant = state.index.tenantOf(offset)
    if ((maxRate ?? tenant) === undefined) return
    getOrAdd(this.#unsent, request, () => []).push(tenant)
    this.#unsentCount++
    if (tenant !== undefined) this.#byTenant.set(tenant, (this.#byTenant.get(tenant) ?? 0) + 1)
    state.learn({ rated: { at: now, by: peerOf(logs.me), count: this.#count } })
  }

  /** A delivery's period begins only now. Otherwise a slow commit would push it into the next period's deliveries. */
  onAnswered(request: object): void {
    const tenants = this.#unsent.get(request)
    if (tenants === undefined) return
    this.#unsent.delete(request)
    this.#unsentCount -= tenants.length
    const at = this.#stopwatch.read()
    this.#stopwatch.watchUntil(at + this.#periodMs)
    for (const tenant of tenants) this.#recent.push({ at, tenant })
  }

  pause(ms: number): void {
    if (ms > this.#pauseMs) this.#leader.state.learn({ pausedUntil: this.#leader.now + Math.ceil(ms) })
    this.isActive = true
  }

  resume(): void {
    if (this.#pauseMs > 0) this.#leader.state.learn({ pausedUntil: 0 })
  }

  /** Call this when the leader has read the time and the rules. */
  look(): void {
    const { rules, state } = this.#leader
    const before = this.#rules
    this.#rules = rules
    this.isActive = (rules.maxInFlight ?? rules.maxRate) !== undefined || this.limitsTenants || this.#pauseMs > 0
    const isSame =
      before.maxInFlightPerTenant === rules.maxInFlightPerTenant && before.maxRatePerTenant === rules.maxRatePerTenant
    if (!isSame) state.index.release()
    if (this.#inherited !== undefined) this.#ageInherited(this.#inherited.at + this.#periodMs)
    if (this.#recent.length > 0) this.#forgetUntil(this.#stopwatch.read() - this.#periodMs)
  }

  get #periodMs(): number {
    return this.#rules.ratePeriodMs ?? periodMsDefault
  }

  get #pauseMs(): number {
    const { state, now } = this.#leader
    return (state.facts.pausedUntil ?? now) - now
  }

  get #count(): number {
    return this.#unsentCount + this.#recent.length - this.#first + (this.#inherited?.count ?? 0)
  }

  #isAtLimit(tenant: string): boolean {
    const { maxInFlightPerTenant = Number.POSITIVE_INFINITY, maxRatePerTenant = Number.POSITIVE_INFINITY } = this.#rules
    const recent = (this.#byTenant.get(tenant) ?? 0) + (this.#inherited?.count ?? 0)
    return this.#leader.state.index.lentOf(tenant) >= maxInFlightPerTenant || recent >= maxRatePerTenant
  }

  #ageInherited(endsAt: number): void {
    this.#stopwatch.watchUntil(endsAt)
    if (this.#stopwatch.read() < endsAt) return
    this.#inherited = undefined
    this.#leader.state.index.release()
  }

  #forgetUntil(time: number): void {
    for (let oldest = this.#recent[this.#first]; oldest && oldest.at <= time; oldest = this.#recent[++this.#first]) {
      const { tenant } = oldest
      if (tenant === undefined) continue
      const left = (this.#byTenant.get(tenant) ?? 1) - 1
      if (left > 0) this.#byTenant.set(tenant, left)
      else this.#byTenant.delete(tenant)
      this.#leader.state.index.release(tenant)
    }
    if (2 * this.#first < this.#recent.length) return
    this.#recent = this.#recent.slice(this.#first)
    this.#first = 0
  }
}
