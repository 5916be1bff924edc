/** Says why a story failed, and how to repeat the run. */
import { inspect } from 'node:util'
import type { FaultEvent } from '../fault/kinds.ts'

export interface Failure {
  cause: unknown
  seed: number | string
  /** Undefined if the story played no faults. */
  faults: readonly FaultEvent[] | undefined
  /** What shrinking achieved, as a sentence. */
  note: string | undefined
  report: string | undefined
}

/** A story failed under faults, or in one of several runs. `cause` is the error of the story or of its program. */
export class SimulationFailed extends Error {
  readonly seed: number | string
  /** The faults that remain after shrinking. Pass them with `seed` to `simulate()` to repeat the run. */
  readonly faults: readonly FaultEvent[]

  constructor(failure: Failure) {
    const { cause, seed, faults = [], note, report } = failure
    const lines = [
      messageOf(cause),
      '',
      `Seed ${inspect(seed)} fails${note === undefined ? '.' : ` ${note}`}`,
      'To repeat the run, pass these options to simulate(), without `runs`:',
      '',
      optionsOf(failure).replace(/^/gm, '  '),
      ...(report === undefined ? [] : ['', `The report is in ${report}`]),
    ]
    super(lines.join('\n'), { cause })
    this.name = 'SimulationFailed'
    this.seed = seed
    this.faults = faults
  }
}

/** The options that repeat the run, as source text. */
export function optionsOf({ seed, faults }: Pick<Failure, 'seed' | 'faults'>): string {
  const line = `seed: ${inspect(seed)},`
  if (faults === undefined) return line
  if (faults.length === 0) return `${line}\nfaults: [],`
  const unlimited = { depth: null, maxArrayLength: null, breakLength: Number.POSITIVE_INFINITY, compact: true }
  return [line, 'faults: [', ...faults.map((fault) => `  ${inspect(fault, unlimited)},`), '],'].join('\n')
}

export function messageOf(error: unknown): string {
  const { message, details } = Object(error)
  if (typeof message !== 'string') return inspect(error)
  // uvu keeps the expected and the actual value apart from the message, and does not print a cause.
  return typeof details === 'string' && details !== '' ? `${message}\n${details}` : message
}

const libraryFrame = /node:|<anonymous>\)$|[\\/]node_modules[\\/]|[\\/]sim[\\/](story|world)[\\/]/

/**
 * Two errors are the same failure if the same line of the application caused them. Their messages may differ, as when
 * an assertion names another lost job. Without such a line, only the numbers in their messages may differ.
 */
export function signatureOf(error: unknown): string {
  const { name, code, stack } = Object(error)
  const frames = String(stack).match(/^\s+at .*$/gm) ?? []
  const place = frames.find((frame) => !libraryFrame.test(frame))?.replace(/^\s+at (async )?/, '')
  return `${name} ${code} ${place ?? messageOf(error).replace(/\d+/g, '')}`
}
