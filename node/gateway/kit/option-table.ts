/**
 * A table of the options that a real system knows, with Grapevine's treatment of each. A gateway exports its tables
 * from its `options.ts`, and `npm run docs` makes the manual's pages from them. Names that are not in the table
 * are left to the gateway, because some systems accept unknown names and others refuse them.
 */
import { z } from 'zod'
import type { UnmetOptions } from '../../broker/unmet-options.ts'

export interface Option<T = unknown> {
  readonly treatment: 'honoured' | 'harmless' | 'refused' | 'unmet'
  /** The effect or the reason, as whole sentences. */
  readonly note: string
  readonly shape: z.ZodType<T>
  /** Whether a value of a refused or unmet option asks only for what Grapevine does anyway. */
  isNeutral?(value: unknown): boolean
}

/** An option that has its effect. Give a note only where the effect differs from the real system's. */
export function honoured<T>(shape: z.ZodType<T>, note = ''): Option<T> {
  return { treatment: 'honoured', note, shape }
}

/** An option whose absence costs only speed, or makes things stricter. One that promises protection never is. */
export function harmless(note: string, shape: z.ZodType = z.unknown()): Option {
  return { treatment: 'harmless', note, shape }
}

export function refused(note: string, isNeutral: (value: unknown) => boolean = () => false): Option {
  return { treatment: 'refused', note, shape: z.unknown(), isNeutral }
}

/** An option that is out of reach. A strict peer refuses it, and a peer that stands in for a cloud reports it. */
export function unmet(note: string, isNeutral: (value: unknown) => boolean = () => false): Option {
  return { treatment: 'unmet', note, shape: z.unknown(), isNeutral }
}

export interface Heading {
  /** The real system, such as `RabbitMQ`. */
  readonly system: string
  /** The version from which the list was compiled. */
  readonly version: string
  /** Such as `Queue arguments`. */
  readonly title: string
}

export interface Problem {
  readonly name: string
  readonly value: unknown
  /** Why the option is refused. Undefined if only the value is invalid. */
  readonly reason: string | undefined
}

type Given = Readonly<Record<string, unknown>>

export class OptionTable<Rows extends Record<string, Option> = Record<string, Option>> {
  readonly heading: Heading
  readonly rows: Rows

  constructor(heading: Heading, rows: Rows) {
    this.heading = heading
    this.rows = rows
  }

  find(name: string): Option | undefined {
    return Object.hasOwn(this.rows, name) ? this.rows[name] : undefined
  }

  /** Returns the first option that the gateway must refuse with its protocol's error. Reports unmet options. */
  problemIn(given: Given, unmetOptions: Pick<UnmetOptions, 'tolerate'>): Problem | undefined {
    for (const [name, value] of Object.entries(given)) {
      const option = this.find(name)
      if (option === undefined || value === undefined || option.isNeutral?.(value)) continue
      const { treatment, note, shape } = option
      if (!shape.safeParse(value).success) return { name, value, reason: undefined }
      if (treatment === 'refused' || (treatment === 'unmet' && !unmetOptions.tolerate(this.heading.system, name, note)))
        return { name, value, reason: note }
    }
    return undefined
  }

  /** Returns an option's value, or undefined if the value is missing or invalid. */
  read<Name extends keyof Rows & string>(given: Given, name: Name): z.infer<Rows[Name]['shape']> | undefined {
    if (given[name] === undefined) return undefined
    return this.rows[name]?.shape.safeParse(given[name]).data as z.infer<Rows[Name]['shape']> | undefined
  }
}
