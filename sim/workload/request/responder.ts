/** An application that replies to each request with the request's number, or fails the request on purpose. */
import type { Responder as OpenResponder } from '../../../node/index.ts'
import type { ResponderPlan } from '../../plan.ts'
import { Rng } from '../../world/random.ts'
import type { Stage, StagePeer } from '../stage.ts'

export interface ResponderOptions {
  topic: string
  plan: ResponderPlan
  stream: string
  faultsEndMs: number
}

export interface Question {
  number: number
}

export interface Answer extends Question {
  by: string
}

export class Responder {
  readonly options: ResponderOptions
  readonly #stage: Stage
  readonly #random: Rng

  constructor(stage: Stage, options: ResponderOptions) {
    this.#stage = stage
    this.options = options
    this.#random = new Rng(options.stream)
  }

  async run(peer: StagePeer): Promise<void> {
    const { world, history } = this.#stage
    const { topic, plan } = this.options
    if (plan.startMs > this.#now) await world.sleep(plan.startMs - this.#now)
    for (;;) {
      const session = history.requests.respond({ topic, peer: peer.name })
      const responder = this.#respond(peer)
      const until = plan.closes.find((time) => time > this.#now)
      if (until === undefined) return
      await world.sleep(until - this.#now)
      session.endedAt = this.#now
      await responder.close()
      await world.sleep(plan.awayMs)
    }
  }

  get #now(): number {
    return this.#stage.world.time.elapsed()
  }

  #respond(peer: StagePeer): OpenResponder {
    const { topic, plan } = this.options
    const { history, world } = this.#stage
    return peer.peer.topic<Question>(topic).respond(
      async ({ number }, { attempt }): Promise<Answer> => {
        const handled = history.requests.handle({ number, topic, peer: peer.name, attempt })
        const isCalm = this.#now >= this.options.faultsEndMs
        const fails = this.#random.chance(plan.fails)
        await world.sleep(isCalm ? 0 : plan.workMs * (0.5 + this.#random.float()))
        handled.doneAt = this.#now
        world.trace.mix(number)
        if (fails) throw new Error(failureOf(number))
        return { number, by: peer.name }
      },
      { concurrency: plan.concurrency },
    )
  }
}

/** Returns the message of the error that a responder throws when it fails this request on purpose. */
export function failureOf(number: number): string {
  return `no answer to ${number}`
}
