/**
 * Finds out when a starting peer has fetched what it missed. Until then, the peer is not ready. A restored peer also
 * holds back deliveries, because its acknowledgements are as old as its backup. A peer whose state database was damaged
 * counts as restored.
 */
import { waitAtMost } from '../../base/async.ts'
import { limits } from '../../base/limits.ts'
import { diskErrors, operatingErrors } from '../../base/tasks.ts'
import type { PeerId, TopicName } from '../../base/types.ts'
import { restoredKey } from '../../cluster/backup/state.ts'
import type { MembershipOptions } from './membership.ts'

const lookMs = 100
const topicsAtOnce = 50
const aloneReason =
  'This peer was restored from a backup or has rebuilt its state, and delivers no messages until it has met an intact member. Start the other members. If they are lost, run `grapevine peer delete NAME --force` for each of them.'

export class CatchUp {
  readonly #options: MembershipOptions
  /** The peer that was backed up. Set until the restored peer has caught up, even across restarts. */
  #restoredFrom: PeerId | undefined
  /** A peer that has forgotten the other members cannot know that a second damaged peer is the only one. */
  readonly #membersMin: number
  #running: Promise<void> | undefined
  #isDone = false
  #isClosed = false

  constructor(options: MembershipOptions) {
    this.#options = options
    this.#membersMin = options.members.entries.knowsOther(options.me) ? 2 : 3
  }

  async load(): Promise<void> {
    const peer = await this.#options.state.get(restoredKey)
    this.#restoredFrom = peer && (Buffer.from(peer).toString() as PeerId)
  }

  /** Call this when the peer has begun to look for other peers. Other peers check only if they are asked. */
  resume(): void {
    const { tasks } = this.#options.clock
    if (this.#options.damage.isRecovering) tasks.run('recover from damage', this.#recover(), operatingErrors)
    if (this.#restoredFrom === undefined) return
    tasks.run('catch up', this.#start())
    tasks.run('warn of a restored peer', this.#warnWhileAlone(), operatingErrors)
  }

  /** Resolves with false if the peer has not caught up within `waitMs`. */
  async isDone(waitMs: number): Promise<boolean> {
    if (!this.#isDone) await waitAtMost(this.#options.clock, waitMs, this.#start())
    return this.#isDone
  }

  /** Whether this peer was restored, and has yet to meet one of the other members. */
  get awaitsMember(): boolean {
    const { me, members, damage, exchange } = this.#options
    if (this.#restoredFrom === undefined && !damage.expectsMember) return false
    if (this.#linkedMembers().length > 0 && !(damage.expectsMember && exchange.isBlank)) return false
    if (damage.expectsMember && !members.entries.knowsOther(me)) return true
    return members.entries
      .peers()
      .some((peer) => peer !== me && peer !== this.#restoredFrom && members.entries.removalOf(peer) === undefined)
  }

  /** On a restored peer, resolves when the acknowledgements in the control topic are up to date. */
  acknowledgements(control: TopicName): Promise<void> | undefined {
    return this.#restoredFrom === undefined ? undefined : this.#withMember(() => this.fetch(control))
  }

  /** Resolves when this peer has the batches that its friends had at the call. A busy topic is never fully level. */
  async fetch(topic: TopicName): Promise<void> {
    const { sync, placement } = this.#options
    let targets: ReturnType<typeof sync.targets> | undefined
    while (!this.#isClosed && !(await sync.settled(topic, limits.logKnownMs, 'level'))) {
      const silent = sync.unanswered(topic)
      if (this.#linkedMembers().some((peer) => !silent.includes(peer))) targets ??= sync.targets(topic)
      const log = placement.openedLog(topic)
      const hasAll = targets && [...targets].every(([feed, last]) => (log?.feeds.get(feed)?.last ?? 0) >= last)
      if (hasAll || log === undefined || this.#linkedMembers().length === 0) return
      await this.#options.clock.tasks.sleep(lookMs)
    }
  }

  close(): void {
    this.#isClosed = true
  }

  #start(): Promise<void> {
    this.#running ??= this.#run().catch((error) => {
      this.#running = undefined
      this.#options.clock.tasks.report('catch up', error, operatingErrors)
    })
    return this.#running
  }

  async #recover(): Promise<void> {
    const { me, members, damage, exchange, logs, clock } = this.#options
    const hasFetched = () => exchange.wasEverLevel && this.#linkedMembers().length > 0
    const isAlone = () => !this.awaitsMember && this.#linkedMembers().length === 0
    while (!hasFetched() && !isAlone()) {
      const others = members.entries.peers().filter((peer) => peer !== me)
      if (others.length + 1 >= Math.max(this.#membersMin, members.expectedDisks)) exchange.settleFor(others)
      await clock.tasks.sleep(lookMs)
    }
    exchange.firstSync.release()
    await Promise.all([logs.recovery.recoverOwn(), this.#awaitSettings(hasFetched)])
    if (!this.#isClosed) damage.end()
  }

  /** A peer that does not know whether it had other members goes on alone, but still takes their settings. */
  async #awaitSettings(hasFetched: () => boolean): Promise<void> {
    const { damage, logs, clock } = this.#options
    if (!damage.mayHaveHadMember) return
    const isLate = !hasFetched()
    while (!hasFetched()) await clock.tasks.sleep(lookMs)
    damage.onSettingsFetched()
    if (isLate) await logs.recovery.recoverOwn()
  }

  async #warnWhileAlone(): Promise<void> {
    const { clock, onLimit } = this.#options
    await clock.tasks.sleep(limits.restoredAloneMs)
    if (!this.awaitsMember) return
    const end = onLimit('restoredAloneMs', aloneReason)
    while (this.awaitsMember) await clock.tasks.sleep(lookMs)
    end()
  }

  async #run(): Promise<void> {
    const { me, members, state, clock } = this.#options
    const mayHaveMissed = () =>
      members.cards().length > 1 ||
      members.entries.peers().some((peer) => peer !== me) ||
      members.isJoining ||
      this.awaitsMember
    if (mayHaveMissed()) await members.triedAll()
    while (!members.isAdmitted && !this.#isClosed) await clock.tasks.sleep(lookMs)
    if (mayHaveMissed()) await this.#withMember(() => this.fetchAll())
    if (this.#isClosed) return
    this.#isDone = true
    if (this.#restoredFrom === undefined) return
    this.#restoredFrom = undefined
    clock.tasks.run('end a restore', state.del(restoredKey), diskErrors)
  }

  /** Fetches the registry, and the topics that this peer stores. */
  async fetchAll(): Promise<void> {
    const { me, placement, level } = this.#options
    await level()
    const known = [...placement.known()]
    const fetchIfOurs = async (topic: TopicName) => {
      if (placement.keepersOf(topic).includes(me)) await placement.carryAsKeeper(topic)
      if (placement.isCarried(topic)) await this.fetch(topic)
    }
    for (let from = 0; from < known.length && !this.#isClosed; from += topicsAtOnce)
      await Promise.all(known.slice(from, from + topicsAtOnce).map(fetchIfOurs))
  }

  /** On a restored peer, repeats `fetch` until a member was connected both before and after it. */
  async #withMember(fetch: () => Promise<void>): Promise<void> {
    do {
      while (this.awaitsMember && !this.#isClosed) await this.#options.clock.tasks.sleep(lookMs)
      if (!this.#isClosed) await fetch()
    } while (this.awaitsMember && !this.#isClosed)
  }

  #linkedMembers(): PeerId[] {
    const { sync, members } = this.#options
    return sync.friends().filter((peer) => members.cardOf(peer)?.role === 'peer')
  }
}
