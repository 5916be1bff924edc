/** The requests and the retries of a webhook. The signature follows https://www.standardwebhooks.com, version 1. */
import { isUtf8 } from 'node:buffer'
import { createHmac } from 'node:crypto'
import { limits } from '../../base/limits.ts'
import { ownPrefix } from '../../base/message/headers.ts'
import type { Content } from '../../base/message/overflow.ts'
import { standardProperty } from '../../base/message/properties.ts'
import type { Random } from '../../base/ports.ts'
import type { Headers } from '../../base/types.ts'
import { jsonOf } from '../../base/wire/json.ts'
import { subjectHeaders } from '../../base/wire/subject.ts'
import { backoffMsOf, type Rules } from '../lending/rules.ts'
import { keyOf, type PushSettings } from './settings.ts'

export interface Attempt extends Content {
  readonly feed: string
  readonly index: number
  readonly attempt: number
}

const unsafeInText = /[^ -~]|%|^ | $/gu
const mediaType = /^[\w.+-]{1,127}\/[\w.+-]{1,127}( ?;[ -~]{0,255})?$/

export function webhookHeadersOf(message: Attempt, settings: PushSettings, now: number): Record<string, string> {
  const { feed, index, attempt, value, headers } = message
  const [id, timestamp] = [`msg_${feed}_${index}`, String(Math.floor(now / 1_000))]
  const { secret, replaced } = settings
  const secrets = replaced !== undefined && now < replaced.until ? [secret, replaced.secret] : [secret]
  const signatureOf = (each: string): string =>
    `v1,${createHmac('sha256', keyOf(each)).update(`${id}.${timestamp}.`).update(value).digest('base64')}`
  const [subject, encoding] = [headers[subjectHeaders.name], standardProperty(headers, 'contentEncoding') ?? '']
  return {
    ...forwarded(headers),
    ...(subject !== undefined && { [subjectHeaders.name]: encoded(subject, unsafeInText) }),
    // Many AMQP clients put a character set into this property.
    ...(/^(gzip|deflate|br|zstd)$/i.test(encoding) && { 'content-encoding': encoding }),
    'content-type': contentTypeOf(message),
    'user-agent': 'Grapevine',
    'grapevine-attempt': String(attempt),
    'webhook-id': id,
    'webhook-timestamp': timestamp,
    'webhook-signature': secrets.map(signatureOf).join(' '),
  }
}

/** A sender chooses these names and values. The prefix and the encoding keep them from meaning anything in HTTP. */
function forwarded(headers: Headers): Record<string, string> {
  const all: Record<string, string> = {}
  for (const [name, value] of Object.entries(headers)) {
    if (name.startsWith(ownPrefix)) continue
    const field = `grapevine-header-${encoded(name, /[^\w.-]/gu).toLowerCase()}`
    const text = encoded(value, unsafeInText)
    all[field] = field in all ? `${all[field]}, ${text}` : text
  }
  return all
}

function encoded(text: string, characters: RegExp): string {
  return text.replace(characters, (each) => Buffer.from(each).toString('hex').toUpperCase().replace(/../g, '%$&'))
}

/** Most senders name no content type, but web frameworks parse a body only if it has one. */
function contentTypeOf({ value, headers }: Content): string {
  const given = standardProperty(headers, 'contentType')
  if (given !== undefined && mediaType.test(given)) return given
  if (!isUtf8(value)) return 'application/octet-stream'
  return jsonOf(value) === undefined ? 'text/plain; charset=utf-8' : 'application/json'
}

/** Returns undefined if the message gets no further attempt. The queue itself applies its `maxReceives`. */
export function webhookDelayMsOf(rules: Rules, attempt: number, random: Random): number | undefined {
  if (rules.maxReceives === undefined && attempt >= limits.pushAttempts) return undefined
  const delayMs = backoffMsOf({ ...rules, backoffMs: rules.backoffMs || limits.pushBackoffMs }, attempt, random)
  return Math.min(delayMs, limits.groupExtendMsMax)
}

/** `Retry-After` holds seconds or a date. Returns 0 for any other text. */
export function retryAfterMsOf(text: string | undefined, now: number): number {
  const ms = /^\d+$/.test(text ?? '') ? Number(text) * 1_000 : Date.parse(text ?? '') - now
  return ms > 0 ? Math.min(ms, limits.pushRetryAfterMsMax) : 0
}
