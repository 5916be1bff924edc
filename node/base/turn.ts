/**
 * Runs the work that waits for the end of this turn of the event loop. The stages run in a fixed order, so that one
 * frame and one write carry everything that the turn has produced. A saturated peer first reads the input that has
 * arrived meanwhile, because most of the cost of a frame or a write does not depend on its size.
 */
import { limits } from './limits.ts'
import type { Clock } from './ports.ts'

/** Other peers get a batch before the local disk does, so that all replicas write at the same time. */
export const stages = { seal: 0, link: 1, connection: 2, segment: 3, journal: 4 } as const
export type Stage = (typeof stages)[keyof typeof stages]

export type TurnClock = Pick<Clock, 'after' | 'now' | 'isReceiving' | 'tasks'>

class Turn {
  readonly #due: (() => void)[][] = Object.keys(stages).map(() => [])
  readonly #tasks: Clock['tasks']
  #isScheduled = false

  constructor(tasks: Clock['tasks']) {
    this.#tasks = tasks
  }

  add(clock: TurnClock, stage: Stage, act: () => void): void {
    this.#due[stage]?.push(act)
    if (this.#isScheduled) return
    this.#isScheduled = true
    const beganAt = clock.now()
    const look = (): void => {
      const goesOn = clock.isReceiving?.() === true && Math.abs(clock.now() - beganAt) < limits.turnGatherMs
      if (goesOn) clock.after(0, look)
      else this.#end()
    }
    clock.after(0, look)
  }

  #end(): void {
    for (let acts = this.#next(); acts !== undefined; acts = this.#next()) for (const act of acts) this.#run(act)
    this.#isScheduled = false
  }

  /** A failure must not stop the work of other logs and connections. */
  #run(act: () => void): void {
    try {
      act()
    } catch (error) {
      this.#tasks.report('end a turn', error)
    }
  }

  #next(): (() => void)[] | undefined {
    for (const acts of this.#due) if (acts.length > 0) return acts.splice(0)
    return undefined
  }
}

/** The clocks of one peer share their `tasks`. */
const turns = new WeakMap<Clock['tasks'], Turn>()

/** Calls `act` when this turn ends. Work that `act` adds runs in the same turn. */
export function atEndOfTurn(clock: TurnClock, stage: Stage, act: () => void): void {
  let turn = turns.get(clock.tasks)
  if (turn === undefined) {
    turn = new Turn(clock.tasks)
    turns.set(clock.tasks, turn)
  }
  turn.add(clock, stage, act)
}
