/**
 * A service that runs on every peer. In each round, it creates a log with a shared name, competes with the other
 * services for a key, and sometimes deletes the log.
 */

import { isError, type Log, type Peer } from '../../../node/index.ts'
import { wiped } from '../../history.ts'
import type { NamesPlan, Plan } from '../../plan.ts'
import type { SimPeer } from '../../world/peer.ts'
import { Rng } from '../../world/random.ts'
import { ifRefused } from '../refusal.ts'
import type { Stage } from '../stage.ts'
import type { NamedAppend } from './history.ts'

const timeoutMs = 10_000
/** If data was lost and a log is still unusable this long after the faults, a simulated operator repairs the log. */
const patienceMs = 15_000

export class Namer {
  readonly #stage: Stage
  readonly #plan: NamesPlan
  readonly #safetyMs: number
  readonly #host: SimPeer
  readonly #peer: Peer
  readonly #name: string
  readonly #random: Rng

  constructor(stage: Stage, { seed, safetyMs, workload }: Plan, host: SimPeer, name: string) {
    this.#stage = stage
    this.#plan = workload.names as NamesPlan
    this.#safetyMs = safetyMs
    this.#host = host
    this.#peer = host.peer
    this.#name = name
    this.#random = new Rng(`${seed}/namer/${host.name}/${name}/${stage.history.now}`)
  }

  /** Runs rounds until one round that started after the faults succeeds. */
  async run(): Promise<void> {
    const { world, history } = this.#stage
    for (let tried = Math.max(history.now, this.#safetyMs); ; ) {
      const isLast = history.now >= this.#safetyMs
      try {
        if ((await this.#round(isLast)) && isLast) return
      } catch (error) {
        if (!isError(error)) throw error
        history.logNames.failures.set(`${this.#host.name} ${this.#name}`, error.message)
        if (history.now > tried + patienceMs) {
          await this.#repair().catch(ifRefused)
          tried = history.now
        }
      }
      await world.sleep(this.#plan.everyMs * (0.5 + this.#random.float()))
    }
  }

  /**
   * Runs one round. Returns false if the round is inconclusive, because the name referred to several logs during it.
   */
  async #round(isLast: boolean): Promise<boolean> {
    const { history } = this.#stage
    const log = this.#peer.log<number>(this.#name, { partitions: 1 })
    await log.create()
    await this.#append(log, 'owner', true).catch((error) => {
      if (!isError(error, 'Conflict')) throw error
    })
    const own = await this.#append(log, this.#host.name, false)
    if (own === undefined) return false
    await this.#readBack(log, own, false)
    const other = history.logNames.appends.findLast((each) => each.log === own.log && !each.isClaim)
    if (other !== undefined) await this.#readBack(log, other, true)
    const deletes = !isLast && this.#random.chance(this.#plan.deleteShare)
    if ((isLast || deletes) && !(await this.#audit(log, own))) return false
    if (deletes && history.now < this.#safetyMs) await log.delete()
    return this.#logId() === own.log
  }

  async #append(log: Log<number>, key: string, isClaim: boolean): Promise<NamedAppend | undefined> {
    const { history, world } = this.#stage
    await log.status()
    const [id, at, value] = [this.#logId(), history.now, history.logNames.values++]
    const { offset } = await log.append(value, { key, timeoutMs, ...(isClaim && { expect: null }) })
    const confirmedAt = history.now
    world.trace.text(`${value} at ${offset}`)
    if (id === undefined || id !== this.#logId()) return undefined
    const append = { value, peer: this.#host.name, log: id, offset, isClaim, at, confirmedAt }
    history.logNames.appends.push(append)
    return append
  }

  async #readBack(log: Log<number>, append: NamedAppend, linearizable: boolean): Promise<void> {
    const { offset = -1 } = (await log.latest(append.peer, { linearizable, timeoutMs })) ?? {}
    if (offset >= append.offset || this.#logId() !== append.log) return
    const text = `${this.#host.name} read offset ${offset} of key ${append.peer} in ${this.#name}, after ${append.offset} was confirmed`
    this.#stage.history.logNames.staleReads.push({ text, append, at: this.#stage.history.now })
  }

  async #audit(log: Log<number>, last: NamedAppend): Promise<boolean> {
    const values: number[] = []
    for await (const { offset, value } of log.read({ from: 'earliest', signal: AbortSignal.timeout(timeoutMs) })) {
      values[offset] = value
      if (offset >= last.offset) break
    }
    if (values.length <= last.offset || this.#logId() !== last.log) return false
    this.#stage.history.logNames.audits.push({
      peer: this.#host.name,
      name: this.#name,
      log: last.log,
      at: last.at,
      endedAt: this.#stage.history.now,
      values,
    })
    return true
  }

  /**
   * Follows the manual's recovery procedure for a cluster in which peers have lost their disks. The operator works at
   * p0. If p0 has finished, another peer only recovers a log that has no majority. Such a log may have been unknown to
   * p0, because the wiped peers formed a separate cluster for a while.
   */
  async #repair(): Promise<void> {
    const { peerNotes, logNames } = this.#stage.history
    if (!peerNotes.some(({ what }) => what === 'lost')) return
    const isOperator = this.#host.name === 'p0'
    const isOperatorDone = logNames.audits.some(
      ({ peer, name, at }) => peer === 'p0' && name === this.#name && at >= this.#safetyMs,
    )
    if (!isOperator && !isOperatorDone) return
    const logs = this.#logIds().flatMap((id) => logNames.logs.get(id) ?? [])
    if (logs.length > 0 && (await this.#peer.log(this.#name).recover({ dryRun: true })).length > 0) {
      for (const log of logs) log.isRecovered = true
      await this.#peer.log(this.#name).recover()
      // Rounds are judged only while the name has a single log.
      for (const { name } of await this.#peer.logs())
        if (name.startsWith(`${this.#name}@`)) await this.#peer.log(name).delete()
    } else if (isOperator && logs.length === 1 && peerNotes.some(({ what, text }) => what === 'lost' && text !== wiped))
      await this.#peer.log(this.#name).delete()
    if (!isOperator) return
    for (const { id, state } of await this.#peer.peers())
      if (state !== 'running') await this.#peer.removePeer(id, { force: true, timeoutMs })
  }

  /** Returns the id of the log that the name refers to on this peer, or undefined unless there is exactly one. */
  #logId(): string | undefined {
    const ids = this.#logIds()
    return ids.length === 1 ? ids[0] : undefined
  }

  #logIds(): string[] {
    const prefix = `log/${this.#name}/`
    const live = [...this.#host.registry.values()].filter(({ name, value }) => name.startsWith(prefix) && value !== '')
    return live.map(({ name }) => name.slice(prefix.length))
  }
}
