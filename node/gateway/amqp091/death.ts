/** Converts the history of a dead letter into RabbitMQ's headers, such as `x-death`. */
import { type Death, deathsOf } from '../../base/message/deaths.ts'
import { deadLetterHeaders, routingHeaders } from '../../base/message/headers.ts'
import type { Headers } from '../../base/types.ts'
import { nameOf } from '../../base/wire/namespace.ts'
import { ByteReader } from './bytes.ts'
import { changeProperties } from './change.ts'
import { readProperties } from './codec.ts'
import type { FieldValue, Table } from './field-table.ts'

/** The dead-letter reasons for which RabbitMQ has a different name than the core. */
const reasons: Readonly<Record<string, string>> = { 'max-receives': 'delivery_limit', undecodable: 'rejected' }

export const isDead = (headers: Headers) => headers[deadLetterHeaders.reason] !== undefined

/** Returns the encoded properties of a message, with the dead-letter history from the record's headers added. */
export function withDeaths(exact: Buffer, headers: Headers): Buffer {
  const history = deathsOf(headers)
  const deaths = history.length > 0 ? history : [onlyDeathOf(headers)]
  const first = deaths.find(({ isFirst }) => isFirst) ?? deaths.at(-1)
  return deaths.reduceRight((properties, death) => withDeath(properties, death, first ?? death), exact)
}

/**
 * Builds the history entry for a dead letter that has no history header. That header is missing if the dead letter was
 * moved directly to a queue, without passing through an exchange.
 */
function onlyDeathOf(headers: Headers): Death {
  const queue = nameOf(headers[deadLetterHeaders.topic] ?? '')
  const exchange = nameOf(headers[routingHeaders.exchange] ?? '')
  return {
    queue,
    exchange,
    route: exchange === '' ? queue : (headers[routingHeaders.route] ?? ''),
    reason: headers[deadLetterHeaders.reason] ?? '',
    time: Number(headers[deadLetterHeaders.time]) || 0,
    count: 1,
    isFirst: true,
  }
}

function withDeath(exact: Buffer, death: Death, first: Death): Buffer {
  const { headers = {}, expiration } = readProperties(new ByteReader(exact))
  const { queue, reason, exchange } = namesOf(death)
  // Validate `x-death`, because a client may have published the message with any value in that header.
  const earlier = (Array.isArray(headers['x-death']) ? headers['x-death'] : []).filter(isTable)
  const same = earlier.find((each) => each.queue === queue && each.reason === reason)
  const count = BigInt(death.count + (Number.isSafeInteger(same?.count) ? Number(same?.count) : 0))
  const latest: Record<string, FieldValue> = { ...same, count, reason, queue, time: new Date(death.time), exchange }
  latest['routing-keys'] = [death.route, ...(Array.isArray(headers.CC) ? headers.CC : [])]
  if (expiration !== undefined) latest['original-expiration'] = expiration
  const others = earlier.filter((each) => each !== same).map(withLongCount)
  return changeProperties(exact, {
    // Remove the expiration, so that the dead letter does not expire a second time.
    expiration: undefined,
    headers: {
      'x-death': [latest, ...others],
      ...(headers['x-first-death-reason'] === undefined && summaryOf('first', first)),
      ...summaryOf('last', death),
    },
  })
}

function namesOf({ queue, exchange, reason }: Death): Record<'queue' | 'exchange' | 'reason', string> {
  return {
    queue,
    exchange,
    reason: Object.hasOwn(reasons, reason) ? `${reasons[reason]}` : reason,
  }
}

function summaryOf(which: 'first' | 'last', death: Death): Table {
  return Object.fromEntries(Object.entries(namesOf(death)).map(([name, text]) => [`x-${which}-death-${name}`, text]))
}

/** Encodes `count` as a 64-bit integer, because Java clients expect a `Long`. */
function withLongCount(death: Table): Table {
  return Number.isSafeInteger(death.count) ? { ...death, count: BigInt(Number(death.count)) } : death
}

function isTable(value: FieldValue): value is Table {
  return typeof value === 'object' && value !== null && Object.getPrototypeOf(value) === null
}
