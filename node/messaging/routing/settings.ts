/** Validates the options of exchanges, bindings and routed messages, and applies their defaults. */
import { z } from 'zod'
import { GrapevineError } from '../../base/errors.ts'
import { limits } from '../../base/limits.ts'
import type { TypedBindOptions } from '../../base/message/properties.ts'
import type { ExchangeOptions, ExchangeSettings, ExchangeType, RouteOptions, TopicName } from '../../base/types.ts'
import { checkObject, checkOptions, checkTexts, invalidOption } from '../../base/validate.ts'
import { shown } from '../../base/wire/given.ts'
import { parseTopic } from '../../base/wire/topic.ts'
import { checkSendOptions } from '../queue/settings.ts'
import { type CheckedBinding, exchangeTypes, matchKinds } from './entries.ts'
import { weightOf } from './matcher.ts'

const exchangeShape = z.strictObject({
  type: z
    .enum(exchangeTypes)
    .optional()
    .describe(`takes one of ${exchangeTypes.join(', ')}`),
  alternate: z.string().optional().describe('takes the name of an exchange'),
  codec: z.enum(['json', 'text', 'bytes']).default('json').describe('takes one of json, text, bytes'),
})

const bindShape = z.strictObject({
  route: z.string().default('').describe('takes a text'),
  headers: z
    .record(z.string(), z.union([z.string(), z.literal(true)]))
    .optional()
    .describe('takes an object of texts, or true for any value'),
  match: z
    .enum(matchKinds)
    .optional()
    .describe(`takes one of ${matchKinds.join(', ')}`),
})

/** The returned `settings` are undefined if no `type` was given. The exchange must then already exist. */
export function checkExchangeOptions(options: ExchangeOptions) {
  checkObject('options', options)
  const { type, alternate, codec } = checkOptions(exchangeShape, options)
  if (alternate !== undefined) {
    if (type === undefined) throw invalidOption('type', 'is missing: it is required when you pass `alternate`')
    parseTopic(alternate)
  }
  const settings = type && { type, ...(alternate !== undefined && { alternate }) }
  return { codec, settings }
}

const changeShape = z.strictObject({
  alternate: z.string().nullish().describe('takes the name of an exchange, or null for none'),
})

export function checkExchangeChange(change: z.input<typeof changeShape>): z.output<typeof changeShape> {
  checkObject('change', change)
  const checked = checkOptions(changeShape, change)
  if (typeof checked.alternate === 'string') parseTopic(checked.alternate)
  return checked
}

export function checkBinding(type: ExchangeType, given: TypedBindOptions): CheckedBinding {
  checkObject('options', given)
  const { types, label, ...options } = given
  const { route, headers, match } = checkOptions(bindShape, options)
  checkRoute(route)
  if (type === 'consistent-hash' && weightOf(route) === undefined)
    throw invalidOption('route', `is ${shown(route)}: in a consistent-hash exchange it must be a weight from 1 to 9999`)
  if (type === 'local-random' && route !== '')
    throw invalidOption('route', `is ${shown(route)}: in a local-random exchange it must be empty`)
  if (type !== 'headers' && (headers ?? match) !== undefined)
    throw invalidOption(headers ? 'headers' : 'match', `is for exchanges of type headers, and this one is ${type}`)
  return {
    route,
    ...(headers && { headers }),
    ...(match && { match }),
    ...(types && { types }),
    ...(label !== undefined && { label }),
  }
}

export function checkRouteOptions(options: RouteOptions) {
  checkObject('options', options)
  const { route = '', mandatory = false, key = route, ...rest } = options
  checkRoute(route)
  if (typeof mandatory !== 'boolean') throw invalidOption('mandatory', `is ${shown(mandatory)}: it takes true or false`)
  checkTexts({ key })
  // Allow `groupId` without requiring it, because the message may be routed to both FIFO queues and other queues.
  const sending = isEmpty(rest) ? unset : checkSendOptions(rest, rest.groupId !== undefined)
  return { route, mandatory, key, sending }
}

/**
 * The default send options, computed once. Most messages have only a routing key, and validating the other options
 * would take longer than sending the message.
 */
const unset = checkSendOptions({}, false)

function isEmpty(options: object): boolean {
  for (const _ in options) return false
  return true
}

function checkRoute(route: unknown): void {
  if (typeof route !== 'string') throw invalidOption('route', `is ${shown(route)}: it takes a text`)
  if (!route.isWellFormed())
    throw invalidOption('route', 'has half of a surrogate pair: check whether the string was truncated')
  const bytes = Buffer.byteLength(route)
  if (bytes > limits.routeBytesMax)
    throw invalidOption('route', `is ${bytes} bytes long: at most ${limits.routeBytesMax} are allowed`)
}

export function noExchange(exchange: TopicName): GrapevineError<'NoExchange'> {
  const sentence = `there is no exchange ${exchange}, as far as this peer knows: to create the exchange, pass a \`type\``
  return new GrapevineError('NoExchange', sentence, { exchange })
}

/** Returns the error for a declaration that differs from the existing exchange, or undefined if they are the same. */
export function exchangeConflict(
  exchange: TopicName,
  asked: ExchangeSettings,
  has: ExchangeSettings,
): GrapevineError<'ExchangeConflict'> | undefined {
  if (asked.type === has.type && asked.alternate === has.alternate) return undefined
  const shown = ({ type, alternate }: ExchangeSettings) =>
    alternate === undefined ? `type ${type}` : `type ${type}, alternate ${alternate}`
  const sentence = `exchange ${exchange} exists with ${shown(has)}, but the request was for ${shown(asked)}: use the existing settings, or delete the exchange first`
  return new GrapevineError('ExchangeConflict', sentence, { exchange, has, asked })
}
