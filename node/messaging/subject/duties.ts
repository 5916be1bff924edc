/**
 * Ends the sessions whose peer has died, publishes wills that are due, and deletes expired sessions. Every peer that
 * stores the sessions does this, whether or not it serves clients. The peers take turns, so normally only one acts.
 */
import { limits } from '../../base/limits.ts'
import type { Timer } from '../../base/ports.ts'
import { sendErrors } from '../../base/tasks.ts'
import type { PeerId } from '../../base/types.ts'
import { getOrAdd } from '../../base/wire/maps.ts'
import { expiryOf, type Row, willTimeOf } from './session-table.ts'
import type { Sessions } from './sessions.ts'

const tickMs = 500
/** The ticks that each peer waits for the peer before it. */
const turnTicks = 6
/** A peer that has just started has not heard of all other peers yet, and takes none for dead for this many ticks. */
const startTicks = 30
const rowsAtOnce = 1_000

export class SessionDuties {
  readonly #sessions: Sessions
  readonly #timer: Timer
  /** For each row that needs work, the tick at which that was first noticed. */
  readonly #dueSince = new WeakMap<Row, number>()
  #ticks = 0
  /** The tick since which wills of other peers' clients have been waiting, because this peer is cut off. */
  #cutOffSince: number | undefined
  #isWorking = false

  constructor(sessions: Sessions) {
    this.#sessions = sessions
    this.#timer = sessions.parts.clock.every(tickMs, () => this.#onTick())
  }

  close(): void {
    this.#timer.cancel()
  }

  #onTick(): void {
    const { table, parts } = this.#sessions
    const now = parts.clock.now()
    const due: Row[] = []
    let rank: number | undefined
    let isCutOff: boolean | undefined
    this.#ticks++
    // Behind a damaged record, the table is outdated, and would send the wills of clients that are connected.
    if (this.#isWorking || table.follower.isBlocked) return
    const isPatient = (this.#ticks - (this.#cutOffSince ?? this.#ticks)) * tickMs < limits.willCutOffMs
    for (const row of table.watched.values()) {
      const { owner, will, isWillSent } = row.session ?? {}
      const needsWork = this.#needsWork(row, now)
      const isInDoubt = needsWork && (isWillSent || (will !== undefined && (owner?.peer ?? parts.me) !== parts.me))
      if (isInDoubt) isCutOff ??= this.#sessions.isCutOff()
      if (!needsWork || (isInDoubt && isCutOff && (isWillSent || isPatient))) {
        this.#dueSince.delete(row)
        continue
      }
      const since = getOrAdd(this.#dueSince, row, () => this.#ticks)
      rank ??= this.#rank()
      // The peer that stored an offline session acts at once, so that a delayed will is on time.
      const turn = row.author === parts.me && owner === undefined && !isWillSent ? 0 : 1 + rank
      if (this.#ticks - since >= turn * turnTicks && due.push(row) === rowsAtOnce) break
    }
    this.#cutOffSince = isCutOff ? (this.#cutOffSince ?? this.#ticks) : undefined
    if (due.length > 0) this.#work(due).catch(parts.clock.tasks.reporting('look after sessions'))
  }

  #rank(): number {
    const { parts, table } = this.#sessions
    const { topic } = table.follower.log
    const carriers = new Set([parts.me, ...parts.presence.carriersOf(topic)])
    const rank = parts.presence.ranked(topic, [...carriers]).indexOf(parts.me)
    return rank < 0 ? carriers.size : rank
  }

  #needsWork({ key, session, isShadowed }: Row, now: number): boolean {
    if (isShadowed) return true
    if (session === undefined) return false
    if (session.owner === undefined) return Math.min(willTimeOf(session), expiryOf(session)) <= now
    return this.#isGone(key, session.owner)
  }

  #isGone(key: string, owner: { peer: string; run?: number | undefined }): boolean {
    const { me, absences } = this.#sessions.parts
    const peer = owner.peer as PeerId
    if (peer === me) return !this.#sessions.isBusy(key)
    if (!absences.isHere(peer)) return this.#ticks > startTicks
    return (absences.runOf(peer) ?? owner.run) !== owner.run
  }

  async #work(rows: readonly Row[]): Promise<void> {
    const { table } = this.#sessions
    this.#isWorking = true
    await table.barrier.pass()
    // A row that fails, as on a full disk, is tried again at the next tick.
    const current = table.follower.isBlocked ? [] : rows.filter((row) => table.get(row.key) === row)
    const reporting = this.#sessions.parts.clock.tasks.reporting('end a session', sendErrors)
    await Promise.all(current.map((row) => this.#workOn(row).catch(reporting)))
    await table.follower.caughtUp()
    this.#isWorking = false
  }

  async #workOn(row: Row): Promise<void> {
    const { table, parts } = this.#sessions
    const { key, claim, count, base, session } = row
    const version = { claim, count: count + 1, base }
    // The same version with a later timestamp repairs a shadowed row, and cannot overrule a session's owner.
    if (row.isShadowed) {
      await table.write(key, row, session)
      row.isShadowed = false
    } else if (session === undefined || this.#sessions.isBusy(key)) return
    else if (session.owner === undefined) await this.#sessions.settle(key, version, session)
    else if (this.#isGone(key, session.owner))
      await this.#sessions.settle(key, version, { ...session, owner: undefined, endedAt: parts.clock.now() })
  }
}
