/** An application that sends requests until the run ends. */

import { isError } from '../../../node/index.ts'
import { background } from '../../background.ts'
import type { AskerPlan } from '../../plan.ts'
import { Rng } from '../../world/random.ts'
import type { Stage, StagePeer } from '../stage.ts'
import type { AskOutcome } from './history.ts'
import type { Answer } from './responder.ts'

export interface AskerOptions {
  topic: string
  plan: AskerPlan
  stream: string
}

export class Asker {
  readonly options: AskerOptions
  readonly #stage: Stage
  readonly #random: Rng

  constructor(stage: Stage, options: AskerOptions) {
    this.#stage = stage
    this.options = options
    this.#random = new Rng(options.stream)
  }

  async run(peer: StagePeer): Promise<void> {
    const { world } = this.#stage
    const { startMs, everyMs } = this.options.plan
    const wait = startMs - world.time.elapsed()
    if (wait > 0) await world.sleep(wait)
    for (;;) {
      background(this.#ask(peer))
      await world.sleep(everyMs * (0.5 + this.#random.float()))
    }
  }

  async #ask({ name, peer }: StagePeer): Promise<void> {
    const { history, world } = this.#stage
    const { topic, plan } = this.options
    const { timeoutMs } = plan
    const request = history.requests.ask({ topic, peer: name, timeoutMs })
    const { number } = request
    const outcome = await peer.request<Answer>(topic, { number }, { timeoutMs }).then(
      (answer): AskOutcome => ({ at: world.time.elapsed(), type: 'answered', ...answer }),
      (error: unknown): AskOutcome => {
        const text = error instanceof Error ? error.message : String(error)
        return { at: world.time.elapsed(), type: 'failed', code: isError(error) ? error.code : 'other', text }
      },
    )
    request.outcome = outcome
    world.trace.text(`${number} ${outcome.type}`)
  }
}
