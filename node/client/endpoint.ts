/** Validates the address of a peer's API and the credentials for it. */
import { GrapevineError } from '../base/errors.ts'
import { isLoopback } from '../gateway/http/guard.ts'

export interface ApiAccess {
  /** The `HOST:PORT` of the peer's API, which `grapevine up` prints, or `https://HOST:PORT`. */
  api: string
  token?: string | undefined
  user?: string | undefined
  password?: string | undefined
  /** The certificate authority to trust, as PEM. Default: the authorities that Node.js trusts. */
  ca?: string | Uint8Array | undefined
}

export interface ApiEndpoint {
  url: string
  authorization: string
  ca: Buffer | undefined
  /** Aborts when the client has given up this peer for another. That ends all requests and connections to it. */
  left?: AbortSignal
}

const wanted =
  'pass the HOST:PORT that `grapevine up` prints, and the content of the file `token` in the data directory, or a user and its password'

/** Like `ApiAccess`, for several peers of one cluster. Each list can also be one text with commas. */
export interface ClusterAccess extends Omit<ApiAccess, 'api' | 'token'> {
  /** One address, or the addresses of several peers. The client uses the first that answers, and moves on by itself. */
  api: string | readonly string[]
  token?: string | readonly string[] | undefined
}

/** Throws `InvalidOption`. */
export function endpointsOf(access: ClusterAccess): ApiEndpoint[] {
  const [apis, tokens] = [access.api, access.token].map(listOf) as [string[], string[]]
  if (apis.length === 0) throw invalid('api', `is empty: ${wanted}`)
  if (tokens.length !== 1 && tokens.length !== apis.length) throw invalid('token', 'takes one token for each address')
  return apis.map((api, at) => endpointOf({ ...access, api, token: tokens[at] ?? tokens[0] }))
}

function listOf(given: unknown): unknown[] {
  return typeof given === 'string' ? given.split(',').map((each) => each.trim()) : [given].flat()
}

/** Throws `InvalidOption`. */
export function endpointOf({ api, token, user, password, ca }: ApiAccess): ApiEndpoint {
  const isUser = (user ?? password) !== undefined
  for (const [option, given] of Object.entries(isUser ? { api, user, password } : { api, token }))
    if (typeof given !== 'string' || given.trim() === '')
      throw invalid(option, `is ${given === '' ? 'empty' : 'not a string'}: ${wanted}`)
  if (isUser && token !== undefined) throw invalid('token', 'cannot be combined with user and password')
  if (ca !== undefined && typeof ca !== 'string' && !(ca instanceof Uint8Array)) throw invalid('ca', 'is not PEM text')
  const isSecure = isUser && !isLoopback(api.replace(/^\[|\]?:\d+(\/.*)?$/g, ''))
  const url = /^https?:\/\//.test(api) ? api : `${isSecure ? 'https' : 'http'}://${api}`
  if (!URL.canParse(url) || (url !== api && !/:\d+(\/|$)/.test(api)))
    throw invalid('api', `${JSON.stringify(api.replace(/^.*@/s, '…@'))} is not HOST:PORT`)
  return {
    // Errors quote the URL. A login in it has no effect, because `authorization` takes precedence.
    url: url.replace(/(?<=^https?:\/\/)[^/]*@/, '').replace(/\/+$/, ''),
    // Trim the token, because the token file may end with a newline.
    authorization: isUser
      ? `Basic ${Buffer.from(`${user}:${password}`).toString('base64')}`
      : `Bearer ${token?.trim()}`,
    ca: ca === undefined ? undefined : Buffer.from(ca),
  }
}

function invalid(option: string, problem: string): GrapevineError<'InvalidOption'> {
  return new GrapevineError('InvalidOption', `${option} ${problem}`, { option })
}
