/** Requests records by name from the holders of their slots, and answers such requests for our own slots. */

import { settleErrors } from '../../../base/tasks.ts'
import type { PeerId } from '../../../base/types.ts'
import type { Delivery, DeliveryTarget, LoadedRecord } from '../delivery/delivery.ts'
import type { BorrowedRecords } from '../lending/borrowed-records.ts'
import type { MemberCore, Opened } from '../member/core.ts'
import { hashText, ranksHigher, slotCount } from '../membership/slots.ts'
import type { Candidate, PickHandler } from './candidate.ts'
import type { Standing } from './choice.ts'
import type { Answers } from './picker.ts'

export class Holders {
  readonly #core: MemberCore
  readonly #opened: Opened
  readonly #borrowed: BorrowedRecords

  constructor(core: MemberCore, opened: Opened, borrowed: BorrowedRecords) {
    this.#core = core
    this.#opened = opened
    this.#borrowed = borrowed
  }

  readonly standingOf = ({ slot, feed, index }: Candidate): Standing => {
    const { parts, roster, backlog, state, sharing, options } = this.#core
    const holder = roster.holderOf(slot)
    if (holder === undefined || !this.#core.isHeard) return 'unheld'
    if (holder === parts.me) {
      if (!roster.isHeld(slot)) return 'unheld'
      return backlog.isWaiting(feed, index) === false ? 'busy' : 'free'
    }
    // A group with one slot has one active member, and the other members stand by.
    if (slotCount(options.settings.type) === 1) return 'unheld'
    const isOut = state.progress.attempts(slot, feed, index) > 0 || sharing.loans.heldUntil(feed, index) !== undefined
    return isOut ? 'doubtful' : 'free'
  }

  readonly isHeld = (delivery: Delivery): boolean =>
    delivery.queued === undefined ? this.#borrowed.isHeld(delivery) : delivery.assignedTo !== undefined

  /** Spreads new message groups over the members by rendezvous hashing. */
  readonly isPreferred = (group: string): boolean => {
    const { parts, roster, clock } = this.#core
    const hash = hashText(group)
    return !roster.active(clock.now()).some((peer) => peer !== parts.me && ranksHigher(peer, parts.me, hash))
  }

  readonly request = async (candidates: readonly Candidate[], max: number): Promise<Answers> => {
    const { parts, roster } = this.#core
    const answers: Answers = new Map()
    const byHolder = Map.groupBy(candidates, ({ slot }) => roster.holderOf(slot) as PeerId)
    await Promise.all(
      Array.from(byHolder, async ([holder, some]) => {
        const isHere = holder === parts.me
        const request = isHere ? this.#takeHere(some, max) : this.#borrowed.pick(holder, some, max)
        const handler = isHere ? this.#opened.dispatcher : this.#borrowed
        const granted = (await request.catch(this.#core.clock.tasks.reporting('pick records', settleErrors))) ?? []
        addAnswers(answers, { asked: some, granted, max, handler })
      }),
    )
    return answers
  }

  async #takeHere(candidates: readonly Candidate[], max: number): Promise<LoadedRecord[]> {
    const { dispatcher, reader } = this.#opened
    const taken: LoadedRecord[] = []
    const target: DeliveryTarget = {
      concurrency: 0,
      push: (loaded) => void taken.push(loaded),
      onRevoked: () => this.#core.pickers?.wake(),
    }
    this.#core.member.wakeUp()
    await reader.readNamed(candidates)
    dispatcher.join(target)
    await dispatcher.assign(target, candidates, max)
    dispatcher.leave(target, [])
    return taken.filter(({ delivery }) => this.isHeld(delivery))
  }
}

interface Answer {
  asked: readonly Candidate[]
  granted: readonly LoadedRecord[]
  max: number
  handler: PickHandler
}

function addAnswers(answers: Answers, { asked, granted, max, handler }: Answer): void {
  const left = new Map(granted.map((loaded) => [`${loaded.delivery.feed}/${loaded.delivery.index}`, loaded]))
  for (const candidate of asked) {
    // A holder that has granted `max` records does not look at the remaining candidates.
    if (left.size === 0 && granted.length >= max) break
    const id = `${candidate.feed}/${candidate.index}`
    const loaded = left.get(id)
    left.delete(id)
    answers.set(candidate, loaded === undefined ? 'refused' : { loaded, handler })
  }
  for (const { delivery } of left.values()) handler.returnUnused(delivery)
}
