/** Selectors are SQL92 conditions on the properties of a message, as JMS defines them. See docs/selectors.md. */
import type { Headers } from '../../types.ts'

/** The parts of a message that a selector can read. */
export interface Selectable {
  readonly headers: Headers
  /** When the message was sent, in ms since 1970. */
  readonly time: number
}

/** A condition of the form `NAME = 'text'` that every matching message meets. It lets an index skip the selector. */
export interface Equality {
  /** The identifier as the selector spells it. Pass it to `textOf` to read it from a message. */
  readonly name: string
  readonly text: string
}

export interface Selector {
  readonly text: string
  readonly equality: Equality | undefined
  /** Never throws. */
  matches(message: Selectable): boolean
}

/** Throws `InvalidSelector`. */
export function parseSelector(_text: string): Selector {
  throw new Error('SCAFFOLD')
}

/** Returns the text that `Equality.text` must equal for the message to match, or undefined if there is none. */
export function textOf(_message: Selectable, _name: string): string | undefined {
  throw new Error('SCAFFOLD')
}
