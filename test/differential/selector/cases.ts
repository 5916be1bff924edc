/**
 * Generates selectors and messages for the comparison with ActiveMQ.
 *
 * The selectors mix types, leave out properties, overflow, divide by zero, and have syntax errors. They avoid the
 * differences that docs/reference/selectors.md lists, which test/base/message/selector.test.ts checks instead.
 */
import { hash } from 'node:crypto'
import { type JmsFields, jmsHeadersOf, untypedJmsHeadersOf } from '../../../node/base/message/jms.ts'
import { parseSelector, type Selectable } from '../../../node/base/message/selector/selector.ts'
import { propertyOfValue, type TypedValue } from '../../../node/base/message/values.ts'
import { random } from '../../helper/random.ts'

export interface Sample {
  fields: JmsFields
  properties: Record<string, TypedValue>
}

export interface Case {
  selector: string
  /** If true, the selector runs on the messages without types, and ActiveMQ gets it as from a STOMP client. */
  isUntyped: boolean
}

export interface Cases {
  typed: Sample[]
  untyped: Sample[]
  cases: Case[]
}

const words = [
  '',
  'a',
  'ab',
  'abc',
  'ABC',
  'a%c',
  'a_c',
  'a.c',
  "it's",
  'a\\c',
  'a\nc',
  'é😀c',
  '5',
  '100',
  'true',
  'a!c',
]
const patterns = [
  '%',
  '_',
  'a%',
  '%c',
  'a_c',
  '%b%',
  '___',
  'a\\%c',
  'a\\_c',
  'a!%c',
  'a!c',
  'a.c',
  '%%',
  '_%_',
  "%''%",
  '',
]
const ints = [0, 1, -1, 2, 5, 100, 2 ** 31 - 1, -(2 ** 31)]
const longs = [0n, 5n, -1n, 2n ** 31n, 2n ** 53n, 2n ** 53n + 1n, 2n ** 63n - 1n, -(2n ** 63n)]
const floats = [0, -0, 1.5, 5, -2.25, 1.1, 100, 1e10, Number.NaN]
const integerLiterals = ['0', '1', '2', '5', '100', '0x64', '017', '5L', '2147483647', '2147483648', '9007199254740993']
const floatLiterals = ['1.5', '5.', '.5', '1.1', '1E2', '2.25e0', '0.0', '1e10']
const orderings = ['<', '<=', '>', '>=']
const messagesEach = 32

export function casesOf(seed: number, count: number): Cases {
  const draw = random(seed)
  const pick = <T>(from: readonly T[]) => from[Math.floor(draw() * from.length)] as T
  const one = (...makers: (() => string)[]) => pick(makers)()
  const quoted = (text: string) => `'${text.replaceAll("'", "''")}'`
  const word = (text: string) => pick([text, text, text.toLowerCase()])
  const not = () => pick(['', `${word('NOT')} `])

  const sample = (values: Record<string, () => TypedValue>): Sample => ({
    fields: {
      priority: pick([0, 4, 4, 9]),
      isPersistent: draw() < 0.5,
      timestamp: pick([0, 100, 1_800_000_000_000]),
      expiration: pick([0, 1_900_000_000_000]),
      correlationId: pick([undefined, ...words]),
      type: pick([undefined, 'a', 'abc']),
      groupId: pick([undefined, 'a', 'ab']),
      groupSequence: pick([0, 1, 5]),
    },
    properties: Object.fromEntries(
      Object.entries(values).flatMap(([name, of]) => (draw() < 0.8 ? [[name, of()]] : [])),
    ),
  })
  const int = (): TypedValue => ({ type: 'int', value: pick(ints) })
  const long = (): TypedValue => ({ type: 'long', value: pick(longs) })
  const double = (): TypedValue => ({ type: 'double', value: pick(floats) })
  const string = (): TypedValue => ({ type: 'string', value: pick(words) })
  const boolean = (): TypedValue => ({ type: 'boolean', value: draw() < 0.5 })
  const typedValues: Record<string, () => TypedValue> = {
    b: () => ({ type: 'byte', value: pick([0, 5, -128, 100]) }),
    h: () => ({ type: 'short', value: pick([0, 5, -1, 32_767]) }),
    f: () => ({ type: 'float', value: Math.fround(pick(floats)) }),
    any: () => pick([int, long, double, string, boolean])(),
    ...{ i: int, l: long, d: double, s: string, type: string, t: boolean, u: boolean },
  }
  const untypedValues: Record<string, () => TypedValue> = {
    n: () => ({ type: 'string', value: pick(['0', '5', '-1', '100', '500', '+5', '007', 'abc', '']) }),
    x: () => ({ type: 'string', value: pick(['1.5', '5', '100.0', '-2.25', '1e2', 'abc']) }),
    t: () => ({ type: 'string', value: pick(['true', 'false', 'TRUE']) }),
    s: string,
  }

  const text = () => pick(['s', 's', 'type', 'any', 'JMSType', 'JMSCorrelationID', 'JMSXGroupID', 'JMSDeliveryMode'])
  const wide = () =>
    pick(['i', 'l', 'd', 'any', 'gone', 'JMSPriority', 'JMSTimestamp', 'JMSExpiration', 'JMSXGroupSeq'])
  const narrow = () => pick(['b', 'h', 'f'])
  const number = (depth: number): string => {
    if (depth <= 0 || draw() < 0.5)
      return one(
        wide,
        wide,
        () => pick(integerLiterals),
        () => pick(floatLiterals),
      )
    const operand = () =>
      one(
        narrow,
        () => number(depth - 1),
        () => number(depth - 1),
      )
    const calculation = () => `${operand()} ${pick(['+', '-', '*', '/', '%'])} ${operand()}`
    return one(
      calculation,
      () => `(${calculation()})`,
      () => `${pick('-+'.split(''))}(${number(depth - 1)})`,
    )
  }
  const left = () =>
    one(
      narrow,
      () => number(2),
      () => number(2),
    )
  const like = (name: string) =>
    `${name} ${not()}${word('LIKE')} '${pick(patterns)}'${pick(['', '', " ESCAPE '\\'", " escape '!'"])}`
  const among = (name: string) =>
    `${name} ${not()}${word('IN')} (${[0, 1, 2].map(() => quoted(pick(words))).join(', ')})`
  const equality = () => pick(['=', '<>'])
  const operator = () => pick([equality(), pick(orderings)])
  const typedTest = () =>
    one(
      () => `${left()} ${operator()} ${number(2)}`,
      () => `${left()} ${operator()} ${number(1)}`,
      () => `${left()} ${not()}${word('BETWEEN')} ${number(1)} ${word('AND')} ${number(1)}`,
      () => `${text()} ${equality()} ${one(text, wide, () => quoted(pick([...words, 'PERSISTENT'])))}`,
      () => `${quoted(pick(words))} ${equality()} ${text()}`,
      () => `${text()} ${pick(orderings)} ${one(text, () => number(0))}`,
      () =>
        `s + ${one(text, () => pick(['i', 'd', 'f', 't', "'c'", '00']))} = ${quoted(pick([...words, 'a5', 'a5.0']))}`,
      () => like(one(text, text, wide)),
      () => among(one(text, text, wide)),
      () => `${one(text, left)} ${word('IS')} ${not()}${word('NULL')}`,
      () => pick(['t', 'u', 'any', 'gone', 'TRUE', 'false', 'NULL']),
      () => `${pick(['t', 'any', 'TRUE'])} ${equality()} ${pick(['u', 'TRUE', 'FALSE', 'i'])}`,
    )
  const untypedTest = () =>
    one(
      () => `n ${operator()} ${pick(['0', '5', '100', '-1', '5.0', '2147483648'])}`,
      () => `${pick(['0', '5', '100'])} ${operator()} n`,
      () => `x ${operator()} ${pick(floatLiterals)}`,
      () => `n ${not()}BETWEEN ${pick(['0', '5'])} AND ${pick(['5', '100'])}`,
      () => `t ${equality()} ${pick(['TRUE', 'FALSE'])}`,
      () => `${pick(['s', 'n'])} ${equality()} ${quoted(pick(words))}`,
      () => like(pick(['s', 'n'])),
      () => among(pick(['s', 'n'])),
    )
  const condition = (test: () => string, depth: number): string => {
    if (depth === 0 || draw() < 0.3) return test()
    const inner = () => condition(test, depth - 1)
    const joined = () => `${inner()} ${word(pick(['AND', 'OR']))} ${inner()}`
    return one(
      joined,
      joined,
      () => `(${joined()})`,
      () => `${word('NOT')} (${inner()})`,
    )
  }
  const broken = (valid: string) =>
    one(
      () => `${valid} ${pick(['AND', ')', '(', "'", '5', 'i', '#', 'AND i = NULL', "AND s > 'a'", 'OR i + 1'])}`,
      () =>
        `${pick(['OR', '(', 'i IN (1) AND', 'i != 1 AND', 's LIKE s AND', "s LIKE 'a' ESCAPE 'ab' OR", '09 = i OR'])} ${valid}`,
    )
  const caseOf = (): Case => {
    const isUntyped = draw() < 0.15
    const selector = condition(isUntyped ? untypedTest : typedTest, 3)
    return { selector: draw() < 0.05 ? broken(selector) : selector, isUntyped }
  }
  return {
    typed: Array.from({ length: messagesEach }, () => sample(typedValues)),
    untyped: Array.from({ length: messagesEach }, () => sample(untypedValues)),
    cases: Array.from({ length: count }, caseOf),
  }
}

/** Changes when the generator changes, so that old results are not compared with new selectors. */
export function digestOf(cases: Cases): string {
  return hash(
    'sha256',
    JSON.stringify(cases, (_, value) => (typeof value === 'bigint' ? `${value}` : value)),
  )
}

/** For each case: `invalid`, or in hexadecimal one bit for each message, which is set if the message matches. */
export function resultsOf({ typed, untyped, cases }: Cases): string[] {
  const entriesOf = <T>({ properties }: Sample, of: (value: TypedValue) => T) =>
    Object.entries(properties).map(([name, value]) => [name, of(value)] as const)
  const withTypes = typed.map((each) => jmsHeadersOf(each.fields, entriesOf(each, propertyOfValue)))
  const without = untyped.map((each) =>
    untypedJmsHeadersOf(
      each.fields,
      entriesOf(each, ({ value }) => `${value}`),
    ),
  )
  return cases.map(({ selector, isUntyped }) => {
    let matches: (message: Selectable) => boolean
    try {
      matches = parseSelector(selector).matches
    } catch {
      return 'invalid'
    }
    const bits = (isUntyped ? without : withTypes).map((headers) => Number(matches({ headers, time: 0 })))
    return Number.parseInt(bits.join(''), 2).toString(16)
  })
}
