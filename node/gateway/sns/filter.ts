/**
 * Parses a filter policy. A message matches if it meets one condition of every key, and one branch of every `$or`.
 * Amazon's measure of complexity multiplies the keys' numbers of conditions and their depths, and adds up branches.
 */
import { limits } from '../../base/limits.ts'
import { jsonOf } from '../../base/wire/json.ts'
import { Work } from '../../base/wire/work.ts'
import { type Input, isObject } from '../sqs/input.ts'
import { badPolicy, conditionOf, isOperator } from './condition.ts'
import { invalid } from './error.ts'
import { Fields } from './fields.ts'

export type Filter = (fields: Fields, work?: Work) => boolean

interface Part {
  matches: Filter
  /** The most keys that are compared together. */
  keys: number
  combinations: number
}

interface Level {
  isForBody: boolean
  depth: number
  /** The number of objects and `$or` lists around this level, which bounds the stack. */
  nesting: number
}

const nothing = new Fields([], true)
const tooComplex = 'Filter policy is too complex'

/** The steps for looking up a key and for parsing an address, and the characters of a value that count as one step. */
const [keySteps, addressSteps, stepChars] = [4, 50, 32]

/** Returns the budget for the filters of one request. Spending more throws `InvalidParameter`. */
export function filterWork(): Work {
  const sentence = 'Message Reason: It has too many values for the filter policies of the topic. Send fewer values.'
  return new Work(limits.snsFilterStepsMax, () => invalid(sentence))
}

/** Throws `InvalidParameter` if the policy is invalid or exceeds a limit. */
export function filterOf(text: string, isForBody: boolean): Filter {
  const { snsFilterBytesMax, snsFilterKeysMax, snsFilterCombinationsMax } = limits
  if (Buffer.byteLength(text) > snsFilterBytesMax)
    throw badPolicy(`Filter policy can not have more than ${snsFilterBytesMax} bytes`)
  const policy = jsonOf(text)
  if (policy === undefined) throw badPolicy('failed to parse JSON.')
  if (!isObject(policy)) throw badPolicy('Filter is not an object')
  const { matches, keys, combinations } = allOf(policy, { isForBody, depth: 1, nesting: 0 })
  if (keys > snsFilterKeysMax) throw badPolicy(`Filter policy can not have more than ${snsFilterKeysMax} keys`)
  if (combinations > snsFilterCombinationsMax) throw badPolicy(tooComplex)
  return matches
}

function allOf(policy: Input, level: Level): Part {
  const parts = Object.entries(policy).map(([key, value]) => partOf(key, value, level))
  if (parts.length === 0) throw badPolicy('Empty objects are not allowed')
  return {
    matches: (fields, work) => parts.every(({ matches }) => matches(fields, work)),
    keys: parts.reduce((sum, { keys }) => sum + keys, 0),
    combinations: parts.reduce((product, { combinations }) => product * combinations, 1),
  }
}

function partOf(key: string, value: unknown, outer: Level): Part {
  const level = { ...outer, nesting: outer.nesting + 1 }
  if (level.nesting > limits.snsFilterCombinationsMax) throw badPolicy(tooComplex)
  const dot = level.isForBody ? key.indexOf('.') : -1
  if (dot >= 0) return inside(key.slice(0, dot), partOf(key.slice(dot + 1), value, level))
  if (key === '$or' && isBranches(value)) return anyOf(value.map((branch) => allOf(branch, level)))
  if (Array.isArray(value)) return leafOf(key, value, level)
  if (!isObject(value)) throw badPolicy(`"${key}" must be an object or an array`)
  const inner = allOf(value, { ...level, depth: level.depth + 1 })
  if (!level.isForBody) throw invalid('Filter policy scope MessageAttributes does not support nested filter policy')
  return inside(key, inner)
}

/** As at Amazon, `$or` is an ordinary key unless it has two or more objects without operators. */
function isBranches(value: unknown): value is Input[] {
  const isBranch = (each: unknown) => isObject(each) && !Object.keys(each).some(isOperator)
  return Array.isArray(value) && value.length > 1 && value.every(isBranch)
}

function anyOf(branches: readonly Part[]): Part {
  return {
    matches: (fields, work) => branches.some(({ matches }) => matches(fields, work)),
    keys: Math.max(...branches.map(({ keys }) => keys)),
    combinations: branches.reduce((sum, { combinations }) => sum + combinations, 0),
  }
}

function inside(key: string, part: Part): Part {
  const matches: Filter = (fields, work) => {
    work?.spend(keySteps)
    const { objects } = fields.get(key)
    return objects.length === 0 ? part.matches(nothing, work) : objects.some((each) => part.matches(each, work))
  }
  return { ...part, matches }
}

function leafOf(key: string, given: readonly unknown[], { depth }: Level): Part {
  if (given.length === 0) throw badPolicy('Empty arrays are not allowed')
  const isExact = (each: unknown) => typeof each !== 'object' || each === null
  const [exact, conditions] = [new Set(given.filter(isExact)), given.filter((each) => !isExact(each)).map(conditionOf)]
  const valueSteps = given.some((each) => isObject(each) && 'cidr' in each) ? addressSteps : 1
  const matches: Filter = (fields, work) => {
    const isWanted = (value: unknown) => {
      work?.spend(valueSteps + conditions.length * (1 + (typeof value === 'string' ? value.length / stepChars : 0)))
      return exact.has(value) || conditions.some((condition) => condition(value))
    }
    work?.spend(keySteps)
    const { values } = fields.get(key)
    return values.length === 0 ? isWanted(undefined) : values.some(isWanted)
  }
  return { matches, keys: 1, combinations: given.length * depth }
}
