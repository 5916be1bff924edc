/** Describes bindings in the format of RabbitMQ's management API. */
import { createHash } from 'node:crypto'
import type { ExchangeBinding } from '../../base/types.ts'
import { jsonOf } from '../../base/wire/json.ts'
import type { BindingDescription } from '../../broker/exchanges.ts'

export function describeBinding(
  vhost: string,
  { source, to, name, route, headers, types, match, label = '' }: BindingDescription,
) {
  const argumentOf = (header: string, text: string | true) =>
    text === true ? null : ['number', 'boolean', 'json'].includes(types?.[header] ?? '') ? jsonOr(text) : text
  const wanted = Object.entries(headers ?? {}).map(([header, text]) => [header, argumentOf(header, text)])
  return describeLink({
    source,
    vhost,
    destination: name,
    destination_type: to,
    routing_key: route,
    arguments: { ...Object(jsonOf(label)), ...Object.fromEntries(wanted), ...(match && { 'x-match': match }) },
  })
}

/** Parses `text` as JSON. Text that is not valid JSON, such as `NaN`, is returned unchanged. */
function jsonOr(text: string): unknown {
  const value = jsonOf(text)
  return value === undefined ? text : value
}

interface Link {
  source: string
  vhost: string
  destination: string
  destination_type: ExchangeBinding['to']
  routing_key: string
  arguments: Readonly<Record<string, unknown>>
}

/** Adds `properties_key`, which identifies the binding in URL paths. */
function describeLink(link: Link) {
  const { routing_key: key, arguments: given } = link
  const hash = createHash('sha256').update(JSON.stringify(given)).digest('base64url').slice(0, 8)
  const plain = key === '' ? '~' : encodeURIComponent(key)
  return { ...link, properties_key: Object.keys(given).length === 0 ? plain : `${plain}~${hash}` }
}
