/**
 * Assertions that stay on in production. They never throw, because the peer may run inside an application. See
 * docs/internals/contributing.md, "Assertions".
 */
import { AssertionError } from 'node:assert'
import { channel } from 'node:diagnostics_channel'
import type { Tasks } from './tasks.ts'

/** Lets tests see the failures of every peer in their process. */
const failures = channel('grapevine:assertion')

export class Invariants {
  readonly #tasks: Tasks
  readonly #subject: string
  readonly #halt: (() => void) | undefined
  #isBroken = false

  /** `subject` names what a failure stops, such as `partition NAME`. The first failure calls `halt`. */
  constructor(tasks: Tasks, subject: string, halt?: () => void) {
    this.#tasks = tasks
    this.#subject = subject
    this.#halt = halt
  }

  get isBroken(): boolean {
    return this.#isBroken
  }

  /** Returns `isTrue`. If it is false, the caller must skip the step that relies on `rule`. */
  check(isTrue: boolean, rule: string): boolean {
    if (isTrue || this.#isBroken) return isTrue
    this.#isBroken = true
    const message = `broken invariant "${rule}" has stopped ${this.#subject}: report this bug, and restart the peer`
    const error = new AssertionError({ message })
    failures.publish(error)
    this.#tasks.report(`run ${this.#subject}`, error)
    this.#halt?.()
    return false
  }
}
