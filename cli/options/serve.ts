/** Parses `--serve`. See docs/operate/deployment.md, "Listeners". */
import { InvalidArgumentError } from 'commander'
import {
  type Dialect,
  dialects,
  type ListenerOptions,
  labelOf,
  type Protocol,
  ports,
  withDialects,
} from '../../node/serve.ts'

const sets: Readonly<Record<string, readonly string[]>> = {
  all: Object.keys(ports),
  activemq: ['openwire', 'stomp', 'mqtt', 'amqp'],
  everything: Object.keys(ports),
}
const words = ['plain', 'anonymous', 'no-admin']
const settings = ['name', 'advertise', 'users', 'cert', 'key', 'ca', 'dialect']
/** Only these protocols tell their clients an address, or check the name by which clients call them. */
const advertising = ['kafka', 'pulsar', 'pulsar-admin', 'sqs', 'rabbitmq-api', 'schema-registry']

/** Parses a comma-separated list such as `sqs,kafka=HOST:PORT?plain&name=inside`, and adds it to `before`. */
export function serving(text: string, before: readonly ListenerOptions[] = []): ListenerOptions[] {
  let all = [...before]
  for (const listener of text.split(',').flatMap(listenersIn)) {
    // An entry replaces one for the same address, and one without an address, as in `all,amqp=127.0.0.1:5673`.
    const place = all.findIndex(
      ({ protocol, listen, name }) =>
        protocol === listener.protocol &&
        name === listener.name &&
        (listen === undefined || (listen === listener.listen && !listen.endsWith(':0'))),
    )
    all = place < 0 ? [...all, listener] : all.with(place, listener)
  }
  const named = all.filter(({ name }) => name !== undefined).map(labelOf)
  const twice = named.find((label, at) => named.indexOf(label) < at)
  if (twice !== undefined) throw new InvalidArgumentError(`Two listeners have the name ${twice}.`)
  return all
}

function listenersIn(part: string): ListenerOptions[] {
  const [, name = '', listen, query = ''] = /^([^=?]*)(?:=([^?]*))?(?:\?(.*))?$/s.exec(part.trim()) ?? []
  const hasPort = listen !== undefined && !/^([a-z][\w.-]*|\d+(\.\d+){3}|\[.*\])$/i.test(listen)
  const names = (!hasPort && Object.hasOwn(sets, name) && sets[name]) || [name]
  if (!names.every((each) => Object.hasOwn(ports, each)))
    throw new InvalidArgumentError(
      `Give ${Object.keys(ports).join(', ')}, activemq, all or everything, and an address as in sqs=127.0.0.1:9324.`,
    )
  return names.map((protocol) => ({
    protocol: protocol as Protocol,
    ...(listen !== undefined && { listen: hasPort ? listen : `${listen}:${ports[protocol as Protocol]}` }),
    ...optionsIn(protocol, query),
  }))
}

function optionsIn(protocol: string, query: string): Partial<ListenerOptions> {
  const given: Record<string, string | true> = {}
  for (const item of query === '' ? [] : query.split('&')) {
    const [, key = '', value] = /^([^=]*)(?:=(.*))?$/s.exec(item) ?? []
    if (!(value === undefined ? words : value === '' ? [] : settings).includes(key))
      throw new InvalidArgumentError(
        `A listener has no option ${JSON.stringify(item)}. Give ${[...words, ...settings.map((each) => `${each}=…`)].join(', ')}.`,
      )
    given[key === 'no-admin' ? 'noAdmin' : key] = value ?? true
  }
  if (given.advertise !== undefined && !advertising.includes(protocol))
    throw new InvalidArgumentError(`${protocol} advertises no address. Only ${advertising.join(', ')} do.`)
  if (given.dialect !== undefined && !withDialects.includes(protocol))
    throw new InvalidArgumentError(`${protocol} has no dialects. Only ${withDialects.join(', ')} do.`)
  if (given.dialect !== undefined) dialect(String(given.dialect))
  const { cert, key, ca, ...options } = given as Partial<Record<'cert' | 'key' | 'ca', string>>
  if ((cert ?? key ?? ca) === undefined) return options
  if (cert !== undefined && key !== undefined) return { ...options, tls: { cert, key, ca } }
  throw new InvalidArgumentError('The options cert and key need each other, and ca needs both.')
}

export function dialect(text: string): Dialect {
  const found = dialects.find((each) => each === text)
  if (found === undefined) throw new InvalidArgumentError(`Give the dialect ${dialects.join(' or ')}.`)
  return found
}

export const dialectHelp = 'whose addresses MQTT, STOMP and AMQP 1.0 use: activemq (default) or rabbitmq'

/** Fills in the options that apply to all listeners, and numbers the further listeners of a protocol. */
export function withDefaults(
  listeners: readonly ListenerOptions[],
  { users, tls, tokenKey, oidc, advertise, ...common }: Omit<ListenerOptions, 'protocol'>,
): ListenerOptions[] {
  return listeners.map((listener, at) => {
    const unnamed = listeners.slice(0, at).filter(({ protocol, name }) => protocol === listener.protocol && !name)
    const { name = unnamed.length === 0 ? undefined : String(unnamed.length + 1) } = listener
    const isFirstKafka = at === listeners.findIndex(({ protocol }) => protocol === 'kafka')
    return {
      ...common,
      ...(!listener.anonymous && { users, tokenKey, oidc }),
      ...(!listener.plain && { tls }),
      ...(isFirstKafka && { advertise }),
      ...listener,
      name,
    }
  })
}

/** Returns the warnings for a listener that other machines can reach. */
export function risksOf({ anonymous }: Pick<ListenerOptions, 'anonymous'>, endpoint: string): [string, string][] {
  const { protocol, hostname } = new URL(endpoint)
  if (/^(localhost|127\..*|\[::1\])$/.test(hostname)) return []
  const risks: [string, string][] = []
  if (!/(s|ssl):$/.test(protocol))
    risks.push(['not encrypted', 'others on the network can read the messages. Give --tls-cert and --tls-key'])
  if (anonymous) risks.push(['no login', 'anybody on the network can read, send and delete messages'])
  return risks
}
