/**
 * Owns the work that no caller awaits. Each peer has one owner, `clock.tasks`, which reports unexpected errors and is
 * awaited when the peer closes. See docs/internals/contributing.md, "Promises and errors".
 */
import { constants } from 'node:os'
import { closedError, type ErrorCode } from './errors.ts'
import { limits } from './limits.ts'
import type { Clock, Timers } from './ports.ts'

/** The codes of Grapevine, the system or LevelDB, the names of other libraries' errors, or a test of the error. */
export type Expected = readonly (
  | ErrorCode
  | `E${Uppercase<string>}`
  | `LEVEL_${string}`
  | `${string}Error`
  | ((error: unknown) => boolean)
)[]

/** Whether the operating system or LevelDB reported the error. Node's `ERR_` codes are programming errors. */
export function isSystemError(error: unknown): boolean {
  const { code, syscall } = Object(error)
  return syscall !== undefined || /^(E[A-Z\d]+|LEVEL_.*)$/.test(code)
}

/** libuv has no name for EDQUOT, so Node reports only its number: 122 on Linux, and 69 on macOS. */
export function isNoSpace(error: unknown): boolean {
  const { code, errno } = Object(error)
  return code === 'ENOSPC' || code === 'EDQUOT' || errno === -constants.errno.EDQUOT
}

/** The disk is full, failing or closed. Reads and the state database reject with the system's own errors. */
export const diskErrors: Expected = ['StorageFull', 'StorageFailed', 'DamageError', 'PeerClosed', isSystemError]
const goneErrors: Expected = [
  'TopicDeleted',
  'GroupDeleted',
  'SubscriptionDeleted',
  'RecordsMissed',
  'NoLog',
  'LogSuperseded',
]
const meshErrors: Expected = ['ConfirmTimeout', 'ReadTimeout', 'NoMajority', 'JoinRefused']
const refusals: Expected = ['QueueFull', 'RegistryFull', 'GroupConflict', 'GroupInUse', 'FolderInvalid']
/** Any use of a topic, queue or log can fail with these errors. */
export const operatingErrors: Expected = [...diskErrors, ...goneErrors, ...meshErrors, ...refusals]
/** Acknowledging, returning or extending a delivery also fails if the delivery has ended. */
export const settleErrors: Expected = [...operatingErrors, 'LeaseLost']
/** Passing a message on, as a dead letter for example, also fails if its destination refuses the message. */
export const sendErrors: Expected = [
  ...settleErrors,
  ...(['InvalidTopic', 'RecordTooLarge', 'QueueTooLong', 'NoExchange', 'PartlyPublished', 'SchemaViolation'] as const),
]

export type OnTaskFailure = (task: string, error: unknown) => void

/** Reports a task that belongs to no peer in this process. */
export const warnOfFailure: OnTaskFailure = (task, error) =>
  process.emitWarning(`cannot ${task}: ${error}`, 'GrapevineWarning')

export function isExpected(error: unknown, expected: Expected): boolean {
  const { code, name } = Object(error) as { code?: unknown; name?: unknown }
  return expected.some((each) => (typeof each === 'function' ? each(error) : each === code || each === name))
}

/** Returns a handler for `catch` that turns the expected errors into undefined, and throws all others. */
export function expecting(...expected: Expected): (error: unknown) => undefined {
  return (error) => {
    if (!isExpected(error, expected)) throw error
  }
}

/** A handler for `catch` on a promise whose error reaches another caller, which awaits the same promise. */
export function awaitedElsewhere(): undefined {}

/** These errors are bugs even while the peer closes, when files and connections vanish under running tasks. */
const bugs: Expected = ['TypeError', 'RangeError', 'ReferenceError', 'AssertionError']

export class Tasks {
  readonly #timers: Timers
  readonly #onFailure: OnTaskFailure
  /** The number of running tasks by name. */
  readonly #running = new Map<string, number>()
  readonly #sleepers = new Set<() => void>()
  #state: 'open' | 'closing' | 'closed' = 'open'
  #onIdle: (() => void) | undefined

  constructor(timers: Timers, onFailure: OnTaskFailure) {
    this.#timers = timers
    this.#onFailure = onFailure
  }

  /**
   * Lets `work` go on in the background. `name` is a constant verb phrase, such as `save a cursor`. Closing waits for
   * the work, so use `reporting` instead for work that may still wait for another peer then.
   */
  run(name: string, work: Promise<unknown> | undefined, expected: Expected = []): void {
    if (work === undefined) return
    this.#count(name, 1)
    const onEnd = () => this.#count(name, -1)
    work.then(onEnd, (error) => {
      this.report(name, error, expected)
      onEnd()
    })
  }

  /** Returns a handler for `catch` on a step that may fail without failing its caller. `PeerClosed` is expected. */
  reporting(name: string, expected: Expected = []): (error: unknown) => undefined {
    return (error) => void this.report(name, error, expected)
  }

  report(name: string, error: unknown, expected: Expected = []): void {
    if (isExpected(error, ['PeerClosed', ...expected])) return
    if (this.#state === 'open' || isExpected(error, bugs)) this.#onFailure(name, error)
  }

  /** Resolves after `ms`. Rejects with `PeerClosed` when the owner closes, which cancels the sleeping task. */
  sleep(ms: number): Promise<void> {
    return new Promise((resolve, reject) => {
      if (this.#state === 'closed') return reject(closedError())
      const timer = this.#timers.after(ms, () => {
        this.#sleepers.delete(cancel)
        resolve()
      })
      const cancel = () => {
        timer.cancel()
        reject(closedError())
      }
      this.#sleepers.add(cancel)
    })
  }

  /** Calls `stop`, cancels the sleeping tasks, and awaits all tasks. Resolves with the names of stuck tasks. */
  async close(stop?: () => Promise<void>): Promise<string[]> {
    this.#state = 'closing'
    await stop?.()
    this.#state = 'closed'
    for (const cancel of this.#sleepers) cancel()
    this.#sleepers.clear()
    if (this.#running.size === 0) return []
    const idle = Promise.withResolvers<void>()
    this.#onIdle = idle.resolve
    const timer = this.#timers.after(limits.tasksCloseMs, idle.resolve)
    await idle.promise
    timer.cancel()
    return [...this.#running.keys()]
  }

  #count(name: string, change: number): void {
    const count = (this.#running.get(name) ?? 0) + change
    if (count > 0) this.#running.set(name, count)
    else this.#running.delete(name)
    if (this.#running.size === 0) this.#onIdle?.()
  }
}

/** Returns a clock with a new owner of tasks. No caller awaits a timer, so its errors are reported too. */
export function withTasks(timers: Timers, onFailure: OnTaskFailure): Clock {
  const tasks = new Tasks(timers, onFailure)
  const reported = (act: () => void) => () => {
    try {
      act()
    } catch (error) {
      tasks.report('run a timer', error)
    }
  }
  return {
    now: () => timers.now(),
    after: (ms, act) => timers.after(ms, reported(act)),
    every: (ms, act) => timers.every(ms, reported(act)),
    breathe: () => timers.breathe(),
    isSaturated: () => timers.isSaturated?.() === true,
    isOverloaded: () => timers.isOverloaded?.() === true,
    isReceiving: () => timers.isReceiving?.() === true,
    tasks,
  }
}
