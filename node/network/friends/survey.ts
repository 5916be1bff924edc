/**
 * Sends a question to every peer of the cluster and collects the answers. Surveys are best-effort, and meant for
 * monitoring. An answer is signed together with the question's id, so a forwarding peer can drop it, but cannot alter
 * or replay it. Traffic above a limit is dropped without blame, because the friend may only have forwarded it.
 */

import { limits } from '../../base/limits.ts'
import type { Clock } from '../../base/ports.ts'
import { operatingErrors } from '../../base/tasks.ts'
import type { PeerId } from '../../base/types.ts'
import { buffer } from '../../base/wire/bytes.ts'
import { WireError } from '../../base/wire/error.ts'
import { peerIdOf, verifySignature } from '../../base/wire/key.ts'
import type { Link } from '../host/link.ts'
import { encodeFriendFrame, type FriendFrame } from './frame.ts'
import type { FriendsOptions } from './friends.ts'

export interface SurveyOptions extends Pick<FriendsOptions, 'key' | 'random' | 'onQuestion'> {
  links: () => Link[]
  clock: Clock
}

export type OnQuestion = (question: Uint8Array) => Promise<Uint8Array | undefined> | Uint8Array | undefined

export type OnAnswer = (peer: PeerId, answer: Uint8Array) => void

interface Round {
  to: Link | OnAnswer
  answers: number
  endsAt: number
}

/** An answer's signature covers this prefix, the question's id and the answer. */
const domain = new TextEncoder().encode('grapevine answer 1\n')

export class Survey {
  readonly #options: SurveyOptions
  /** The surveys in progress by question id, oldest first. */
  readonly #rounds = new Map<string, Round>()
  readonly #asked = new Map<PeerId, { since: number; count: number }>()
  readonly #congested = new WeakSet<Link>()
  #runningAnswers = 0

  constructor(options: SurveyOptions) {
    this.#options = options
  }

  /**
   * Starts a survey. `onAnswer` receives answers for `limits.surveyMs`. A survey cannot be ended earlier, because a
   * late copy of the question would then look like a new survey, and its answers would circle between the peers.
   */
  ask(question: Uint8Array, onAnswer: OnAnswer): void {
    const id = this.#options.random.bytes(16)
    const name = keyOf(id)
    const heard = new Set<PeerId>()
    this.#startRound(name, (peer, answer) => {
      if (!heard.has(peer)) onAnswer(peer, answer)
      heard.add(peer)
    })
    this.#send(encodeFriendFrame({ type: 'ask', id, hops: limits.surveyHopsMax, question }))
  }

  onAsk(link: Link, { id, hops, question }: FriendFrame & { type: 'ask' }): void {
    const name = keyOf(id)
    if (this.#rounds.has(name) || !this.#mayAsk(link.peer)) return
    this.#startRound(name, link)
    if (hops > 1)
      this.#send(encodeFriendFrame({ type: 'ask', id, hops: Math.min(hops, limits.surveyHopsMax) - 1, question }), link)
    // If answering fails, send no answer.
    this.#answer(link, id, question).catch(this.#options.clock.tasks.reporting('answer a survey', operatingErrors))
  }

  /** Delivers or forwards an answer. Throws `WireError` if the answering peer's signature is invalid. */
  onAnswer(link: Link, frame: FriendFrame & { type: 'answer' }): void {
    const { id, key, answer, signature } = frame
    const round = this.#rounds.get(keyOf(id))
    if (round === undefined || round.to === link || this.#options.clock.now() > round.endsAt) return
    if (++round.answers > limits.surveyAnswersMax) return
    if (!verifySignature(key, signedBytes(id, answer), signature))
      throw new WireError('an answer is not signed by its peer')
    if (typeof round.to === 'function') round.to(peerIdOf(key), answer)
    else this.#sendUnlessCongested(round.to, encodeFriendFrame(frame))
  }

  onLost(peer: PeerId): void {
    this.#asked.delete(peer)
  }

  #startRound(name: string, to: Link | OnAnswer): void {
    const now = this.#options.clock.now()
    for (const [old, { endsAt }] of this.#rounds) {
      if (endsAt > now && this.#rounds.size < limits.surveysMax) break
      this.#rounds.delete(old)
    }
    this.#rounds.set(name, { to, answers: 0, endsAt: now + limits.surveyMs })
  }

  #mayAsk(peer: PeerId): boolean {
    const now = this.#options.clock.now()
    const asked = this.#asked.get(peer)
    if (asked === undefined || now - asked.since >= 1_000) {
      this.#asked.set(peer, { since: now, count: 1 })
      return true
    }
    return ++asked.count <= limits.surveysPerSecond
  }

  async #answer(link: Link, id: Uint8Array, question: Uint8Array): Promise<void> {
    if (this.#runningAnswers >= limits.surveyAnsweringMax) return
    this.#runningAnswers++
    try {
      const answer = await this.#options.onQuestion(question)
      if (answer === undefined || answer.length > limits.surveyAnswerBytesMax) return
      const { key } = this.#options
      const signature = key.sign(signedBytes(id, answer))
      this.#sendUnlessCongested(link, encodeFriendFrame({ type: 'answer', id, key: key.publicKey, answer, signature }))
    } finally {
      this.#runningAnswers--
    }
  }

  #send(frame: Uint8Array, except?: Link): void {
    for (const link of this.#options.links()) if (link !== except) this.#sendUnlessCongested(link, frame)
  }

  #sendUnlessCongested(link: Link, frame: Uint8Array): void {
    if (this.#congested.has(link) || link.send(frame)) return
    this.#congested.add(link)
    const drained = link.writable().then(() => this.#congested.delete(link))
    drained.catch(this.#options.clock.tasks.reporting('await a congested link'))
  }
}

function signedBytes(id: Uint8Array, answer: Uint8Array): Uint8Array {
  return Buffer.concat([domain, id, answer])
}

function keyOf(bytes: Uint8Array): string {
  return buffer(bytes).toString('latin1')
}
