/** Starts each fault of a timeline at its scheduled time, and ends all active faults when the fault phase is over. */
import { background } from '../background.ts'
import type { Stage } from '../workload/stage.ts'
import type { FaultEvent } from './kinds.ts'
import type { End } from './target.ts'

interface FaultStage extends Pick<Stage, 'world'> {
  readonly history?: Pick<Stage['history'], 'fault'>
}

export class Faults<Event extends FaultEvent> {
  readonly #stage: FaultStage
  readonly #begin: (event: Event) => End | undefined
  readonly #active = new Set<End>()
  #healed = false

  constructor(stage: FaultStage, begin: (event: Event) => End | undefined) {
    this.#stage = stage
    this.#begin = begin
  }

  play(events: readonly Event[]): void {
    const { world } = this.#stage
    for (const event of events)
      background(
        world.sleep(event.at - world.time.elapsed()).then(() => {
          if (!this.#healed) this.#apply(event)
        }),
      )
  }

  heal(): void {
    this.#healed = true
    for (const end of [...this.#active]) end()
  }

  #apply(event: Event): void {
    const { world, history } = this.#stage
    world.trace.text(event.kind)
    const note = history?.fault(event)
    const undo = this.#begin(event)
    const end = () => {
      if (!this.#active.delete(end)) return
      if (note !== undefined) note.endedAt = world.time.elapsed()
      undo?.()
    }
    this.#active.add(end)
    background(world.sleep(event.forMs).then(end))
  }
}
