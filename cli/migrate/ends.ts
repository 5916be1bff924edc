/** Reads the URLs, logins and certificates of a migration's two ends. */
import { readFile } from 'node:fs/promises'
import { textOf } from '../../node/base/wire/file-text.ts'
import { authorityIn, splitLogin } from '../../node/client/environment.ts'
import { GrapevineError, type Peer } from '../../node/index.ts'
import type { End, System } from './migration.ts'
import { passwordVariable } from './remedy.ts'

export interface EndOptions {
  via?: string
  api?: string
  passwordFile?: string
  tlsCa?: string
  tlsCert?: string
  tlsKey?: string
}

export function refusal(option: string, sentence: string): GrapevineError<'InvalidOption'> {
  return new GrapevineError('InvalidOption', sentence, { option })
}

type Address = Pick<End, 'scheme' | 'hosts' | 'path' | 'query' | 'user' | 'password'>

/** `URL` takes one host, and Kafka's clients take a list. */
function addressOf(option: string, text: string): Address {
  const [, start = '', list = '', rest = ''] = /^([^/]*\/\/(?:[^/]*@)?)([^/?]*)(.*)$/s.exec(text.trim()) ?? []
  const [url, ...others] = list.split(',').map((host) => URL.parse(`${start}${host}${rest}`))
  if (!url?.host || others.some((other) => !other?.host))
    throw refusal(option, `--${option} takes a URL, such as amqp://HOST, kafka://HOST:9092 or https://SQS-ENDPOINT`)
  try {
    return {
      scheme: url.protocol.slice(0, -1),
      hosts: [url.host, ...others.map((other) => other?.host ?? '')],
      path: url.pathname.slice(1),
      query: url.searchParams,
      user: decodeURIComponent(url.username) || undefined,
      password: decodeURIComponent(url.password) || undefined,
    }
  } catch {
    throw refusal(option, `the login in --${option} has a % that begins no escape: write it as %25`)
  }
}

async function textIn(option: string, path: string | undefined): Promise<string | undefined> {
  if (path === undefined) return undefined
  return readFile(path)
    .then(textOf)
    .catch((error: Error) => Promise.reject(refusal(option, `--${option} cannot be read: ${error.message}`)))
}

/** Returns the end that `--from` or `--to` names. Rejects with `InvalidOption`. */
export async function otherEndOf(
  systems: readonly System[],
  option: string,
  url: string,
  options: EndOptions,
): Promise<[System, End]> {
  const address = addressOf(option, url)
  const system = systems.find(({ schemes }) => schemes.includes(address.scheme))
  if (system === undefined) {
    const known = systems.map(({ name, schemes }) => `${schemes.join(' or ')} for ${name}`).join(', ')
    throw refusal(option, `--${option} has the unknown scheme ${address.scheme}: use ${known}`)
  }
  const saved = (await textIn('password-file', options.passwordFile))?.replace(/\r?\n$/, '')
  const password = saved ?? address.password ?? (process.env[passwordVariable] || undefined)
  const tls = {
    ca: await textIn('tls-ca', options.tlsCa),
    cert: await textIn('tls-cert', options.tlsCert),
    key: await textIn('tls-key', options.tlsKey),
  }
  if (tls.ca?.includes('CERTIFICATE-----') === false) throw refusal('tls-ca', '--tls-ca has no certificate in PEM')
  return [system, { ...address, name: system.name, isGrapevine: false, password, tls }]
}

/** Returns the peer's listener for the system's protocol. Rejects with `InvalidOption`. */
export async function ownEndOf(peer: Peer, { protocol, schemes }: System, options: EndOptions): Promise<End> {
  const url = options.via ?? (await endpointOf(peer, protocol, options.api))
  const remedy = `start it with \`grapevine up --serve ${protocol}\`, or log in as an administrator to see its listeners`
  if (url === undefined) throw refusal('via', `the peer shows no listener for ${protocol}: ${remedy}`)
  const address = addressOf('via', url)
  if (!schemes.includes(address.scheme)) throw refusal('via', `--via must begin with ${schemes.join(':// or ')}://`)
  return {
    ...address,
    name: 'Grapevine',
    isGrapevine: true,
    user: address.user ?? splitLogin(options.api ?? '').user,
    password: address.password ?? (process.env.GRAPEVINE_PASSWORD || undefined),
    tls: { ca: await authorityIn(process.env.GRAPEVINE_CA) },
  }
}

/** Returns the URL at which this machine reaches the peer's listener, or undefined if the peer has none. */
export async function endpointOf(peer: Peer, protocol: string, api: string | undefined): Promise<string | undefined> {
  const served = (await peer.status()).serves?.find((each) => each.protocol === protocol)
  if (served === undefined) return undefined
  const url = new URL(served.endpoint)
  if (served.advertised !== undefined) url.host = served.advertised
  else if (['0.0.0.0', '[::]'].includes(url.hostname)) url.hostname = hostOf(api)
  // A certificate lists the name rather than the address.
  else if (url.hostname === '127.0.0.1' && hostOf(api) === 'localhost') url.hostname = 'localhost'
  return url.href
}

function hostOf(api: string | undefined): string {
  const address = splitLogin(api ?? '127.0.0.1').api.replace(/^https?:\/\//, '')
  return new URL(`http://${address}`).hostname
}
