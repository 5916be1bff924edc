/**
 * Selectors are SQL92 conditions on the properties of a message, as JMS defines them. See docs/reference/selectors.md.
 */
import { limits } from '../../limits.ts'
import { matcherOf } from './compile.ts'
import { readerOf, type Selectable } from './identifiers.ts'
import { converted, type Value } from './operators.ts'
import { type Expression, parse } from './parser.ts'
import { invalidSelector } from './tokens.ts'

export type { Selectable }

const charsPerPass = 1_024

/** ActiveMQ's prefix for a selector in which any string may stand for a number or a boolean. */
export const convertingPrefix = 'convert_string_expressions:'

/** Describes a selector that is just `NAME = 'text'`. An index can find its messages without evaluating it. */
export interface Equality {
  /** The identifier as the selector spells it. Pass it to `textOf` to read it from a message. */
  readonly name: string
  readonly text: string
}

export interface Selector {
  readonly text: string
  readonly equality: Equality | undefined
  /** What one message can cost, in passes over a property. See `limits.connectionSelectorPassesMax`. */
  readonly passes: number
  /** Throws only the refusal of `message.work`. */
  matches(message: Selectable): boolean
}

/** Throws `InvalidSelector`. */
export function parseSelector(text: string): Selector {
  const convertsStrings = text.startsWith(convertingPrefix)
  const expression = parse(text, convertsStrings ? convertingPrefix.length : 0)
  const passes = passesOf(expression)
  if (passes > limits.selectorPassesMax) {
    const reason = 'it has too many `+` and LIKE patterns that search between two %'
    throw invalidSelector(text, 0, reason)
  }
  const values = new Map<string, Value>()
  const matcher = matcherOf(expression, { convertsStrings, values })
  return {
    text,
    passes: passes + Math.floor(text.length / charsPerPass),
    equality: equalityIn(expression, convertsStrings),
    matches(message) {
      try {
        return matcher(message)
      } catch {
        message.work?.spend(0)
        // An operator did not apply to the values of this message, as in `name * 2` with a string.
        return false
      } finally {
        values.clear()
      }
    },
  }
}

/** Returns the string that `name` stands for. A message matches an `Equality` exactly if this equals its `text`. */
export function textOf(message: Selectable, name: string): string | undefined {
  const { value } = readerOf(name)(message)
  return typeof value === 'string' ? value : undefined
}

function passesOf(expression: Expression): number {
  const isSum = expression.kind === 'calculate' && expression.operator === '+'
  const own = expression.kind === 'like' ? expression.pattern.usualPasses : Number(isSum)
  return expression.operands.reduce((sum, operand) => sum + passesOf(operand), own)
}

function equalityIn({ kind, operands }: Expression, convertsStrings: boolean): Equality | undefined {
  if (kind !== 'equals') return undefined
  const name = operands.find((each) => each.kind === 'name')?.name
  const text = operands.find((each) => each.kind === 'constant')?.value.value
  if (name === undefined || typeof text !== 'string') return undefined
  // A converted '5' also equals the number 5, for which `textOf` returns nothing.
  return convertsStrings && converted({ type: 'text', value: text }).type !== 'text' ? undefined : { name, text }
}
