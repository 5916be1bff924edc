/** Parses one condition of a filter policy, such as `{"numeric": [">", 0]}`, into a test of one value. */
import { isIP } from 'node:net'
import { limits } from '../../base/limits.ts'
import { isObject } from '../sqs/input.ts'
import { invalid, type SnsError } from './error.ts'

/** Gets a string, a number, a boolean or null. It gets undefined if the message has no such value. */
export type Condition = (value: unknown) => boolean

export function badPolicy(reason: string): SnsError {
  return invalid(`FilterPolicy: ${reason}`)
}

const operators = new Map<string, (operand: unknown) => Condition>([
  ['anything-but', anythingBut],
  ['cidr', cidr],
  ['equals-ignore-case', textOperator('equals-ignore-case', equalsIgnoringCase)],
  ['exists', exists],
  ['numeric', numeric],
  ['prefix', textOperator('prefix', (prefix) => (text) => text.startsWith(prefix))],
  ['suffix', textOperator('suffix', (suffix) => (text) => text.endsWith(suffix))],
  ['wildcard', textOperator('wildcard', wildcard)],
])

export function isOperator(name: string): boolean {
  return operators.has(name)
}

export function conditionOf(given: unknown): Condition {
  if (!isObject(given)) throw badPolicy('Match value must be String, number, true, false, or null')
  const [name, operand] = onlyEntryOf(given)
  const operator = operators.get(name)
  if (operator === undefined) throw badPolicy(`Unrecognized match type ${name}`)
  return operator(operand)
}

function onlyEntryOf(given: object): [string, unknown] {
  const [entry, ...others] = Object.entries(given)
  if (entry === undefined) throw badPolicy('Empty objects are not allowed')
  if (others.length > 0) throw badPolicy('Only one key allowed in match expression')
  return entry
}

function textOperator(name: string, testOf: (operand: string) => (text: string) => boolean) {
  return (operand: unknown): Condition => {
    if (typeof operand !== 'string') throw badPolicy(`${name} match pattern must be a string`)
    const test = testOf(operand)
    return (value) => typeof value === 'string' && test(value)
  }
}

function equalsIgnoringCase(operand: string): (text: string) => boolean {
  const wanted = operand.toLowerCase()
  return (text) => text.toLowerCase() === wanted
}

/** `*` stands for any text, and a backslash escapes `*` or itself. Matching never backtracks. */
function wildcard(pattern: string): (text: string) => boolean {
  const parts = ['']
  for (const [token] of pattern.matchAll(/\\[*\\]|\*+|[^*]/g)) {
    if (token === '\\') throw badPolicy('Invalid escape character in wildcard pattern')
    if (token.startsWith('**')) throw badPolicy('Consecutive wildcard characters are not allowed')
    parts.push(token === '*' ? '' : `${parts.pop()}${token.at(-1)}`)
  }
  if (parts.length - 1 > limits.snsFilterWildcardsMax)
    throw badPolicy(`A pattern can not have more than ${limits.snsFilterWildcardsMax} wildcards`)
  const [first = '', last] = [parts.shift(), parts.pop()]
  if (last === undefined) return (text) => text === first
  return (text) => {
    let at = first.length
    for (const part of parts) {
      const found = text.indexOf(part, at)
      if (found < 0) return false
      at = found + part.length
    }
    return at <= text.length - last.length && text.startsWith(first) && text.endsWith(last)
  }
}

function exists(operand: unknown): Condition {
  if (typeof operand !== 'boolean') throw badPolicy('exists match pattern must be either true or false.')
  return operand ? (value) => value !== undefined && value !== null && value !== '' : (value) => value === undefined
}

function anythingBut(operand: unknown): Condition {
  if (isObject(operand)) {
    const [name] = onlyEntryOf(operand)
    if (!['prefix', 'suffix', 'wildcard'].includes(name)) throw badPolicy(`Unsupported anything-but pattern: ${name}`)
    const isExcluded = conditionOf(operand)
    return (value) => value !== undefined && !isExcluded(value)
  }
  const values: unknown[] = Array.isArray(operand) ? operand : [operand]
  if (values.length === 0) throw badPolicy('Empty arrays are not allowed')
  if (!values.every((each) => typeof each === 'string' || typeof each === 'number'))
    throw badPolicy('Value of anything-but must be an array or single string/number value.')
  const excluded = new Set<unknown>(values)
  return (value) => value !== undefined && !excluded.has(value)
}

function cidr(operand: unknown): Condition {
  if (typeof operand !== 'string') throw badPolicy('prefix match pattern must be a string')
  const [address = '', bits, ...rest] = operand.split('/')
  if (bits === undefined || rest.length > 0) throw badPolicy("Malformed CIDR, one '/' required")
  if (!/^\d+$/.test(bits)) throw badPolicy('Malformed CIDR, mask bits must be an integer')
  const version = address.includes('%') ? 0 : isIP(address)
  if (version === 0) throw badPolicy(`Nonstandard IP address: ${address}`)
  if (Number(bits) > (version === 4 ? 32 : 128)) throw badPolicy('Malformed CIDR, too many mask bits')
  const size = 1n << BigInt((version === 4 ? 32 : 128) - Number(bits))
  const first = (addressOf(address).number / size) * size
  const end = first + size
  return (value) => {
    const its = typeof value === 'string' ? addressOf(value) : undefined
    return its?.version === version && its.number >= first && its.number < end
  }
}

/** A policy compares one value with many subnets, so the last address is remembered. */
let lastAddress = { text: '', version: 0, number: 0n }

function addressOf(text: string): typeof lastAddress {
  if (text === lastAddress.text) return lastAddress
  const version = isIP(text)
  lastAddress = { text, version, number: version === 0 ? 0n : BigInt(`0x${hexOf(text.replace(/%.*/s, ''))}`) }
  return lastAddress
}

function hexOf(address: string): string {
  const ofGroup = (group: string) =>
    group.includes('.') ? Buffer.from(group.split('.').map(Number)).toString('hex') : group.padStart(4, '0')
  const [head = '', tail] = address.split('::').map((half) => half.split(':').filter(Boolean).map(ofGroup).join(''))
  return tail === undefined ? head : head.padEnd(32 - tail.length, '0') + tail
}

const comparisons = new Map<unknown, (value: number, bound: number) => boolean>([
  ['=', (value, bound) => value === bound],
  ['<', (value, bound) => value < bound],
  ['<=', (value, bound) => value <= bound],
  ['>', (value, bound) => value > bound],
  ['>=', (value, bound) => value >= bound],
])
const numberMax = 1e9

/** Takes one comparison, or a lower bound and then an upper bound. */
function numeric(operand: unknown): Condition {
  if (!Array.isArray(operand)) throw badPolicy('Value of numeric must be an array.')
  const [first = ']', bottom, second, top] = operand
  if (operand.length === 0 || typeof first !== 'string')
    throw badPolicy(`Invalid member in numeric match: ${shown(first)}`)
  const meetsFirst = comparison(first, bottom)
  if (operand.length === 2) return meetsFirst
  if (!first.startsWith('>')) throw badPolicy('Too many elements in numeric expression')
  if (typeof second !== 'string') throw badPolicy(`Bad value in numeric range: ${shown(second)}`)
  if (second !== '<' && second !== '<=') throw badPolicy(`Bad numeric range operator: ${second}`)
  const meetsSecond = comparison(second, top)
  if (bottom >= top) throw badPolicy('Bottom must be less than top')
  if (operand.length > 4) throw badPolicy('Too many terms in numeric range expression')
  return (value) => meetsFirst(value) && meetsSecond(value)
}

function comparison(operator: string, bound: unknown): Condition {
  const compare = comparisons.get(operator)
  if (compare === undefined) throw badPolicy(`Unrecognized numeric range operator: ${operator}`)
  if (typeof bound !== 'number') throw badPolicy(`Value of ${operator === '=' ? 'equals' : operator} must be numeric`)
  if (Math.abs(bound) > numberMax) throw badPolicy(`A number must be between -${numberMax} and ${numberMax}`)
  return (value) => typeof value === 'number' && compare(value, bound)
}

const shown = (value: unknown): string => (typeof value === 'object' && value !== null ? 'a structure' : String(value))
