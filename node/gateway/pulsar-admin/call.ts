/** One request to the admin API, and the checks that its routes share. */

import { ZodError, z } from 'zod'
import { isError } from '../../base/errors.ts'
import type { Peer } from '../../base/types.ts'
import { SharingRefused } from '../../broker/log-groups.ts'
import { tenantOf } from '../../broker/tenancy.ts'
import type { Broker } from '../contract.ts'
import type { Login } from '../kit/login.ts'
import type { Option, OptionTable } from '../kit/option-table.ts'
import { type ErrorCode, pulsarErrorOf } from '../pulsar/errors.ts'
import { coreNamespaceOf } from '../pulsar/names.ts'
import type { queryParameters } from './options.ts'

export type Parsed<Rows extends Record<string, Option>> = {
  readonly [Name in keyof Rows]?: z.infer<Rows[Name]['shape']>
}

export interface Call {
  readonly peer: Peer
  readonly broker: Broker
  readonly login: Login
  /** Whether the port needs no login. */
  readonly isOpen: boolean
  /** The name of the listener. */
  readonly listener: string | undefined
  /** The host name under which the client has reached this peer. */
  readonly host: string
  /** The decoded segments of the path for which the route's pattern has `*`. */
  readonly names: readonly string[]
  readonly options: Parsed<typeof queryParameters.rows>
  readonly body: unknown
}

/** The keys are a method and a pattern, such as `GET tenants/*`. A route that returns nothing responds with 204. */
export type Routes = Readonly<Record<string, (call: Call) => unknown>>

/** The result of a route whose body is not JSON. */
export class BinaryResponse {
  readonly body: Uint8Array
  readonly headers: Readonly<Record<string, string>>

  constructor(body: Uint8Array, headers: Readonly<Record<string, string>>) {
    this.body = body
    this.headers = { 'content-type': 'application/octet-stream', ...headers }
  }
}

class HttpError extends Error {
  readonly status: number

  constructor(status: number, reason: string) {
    super(reason)
    this.status = status
  }
}

export function refuse(status: number, reason: string): never {
  throw new HttpError(status, reason)
}

/** Refuses a bad query with `status`. As in Pulsar, unknown parameters are ignored. */
export function parseQuery<Rows extends Record<string, Option>>(
  table: OptionTable<Rows>,
  query: URLSearchParams,
  { unmet }: Broker,
  status: number,
): Parsed<Rows> {
  const given = Object.fromEntries([...query].filter(([, value]) => value !== ''))
  const { name, reason = 'Its value is not valid.' } = table.problemIn(given, unmet) ?? {}
  if (name !== undefined) refuse(status, `The parameter ${name} is refused. ${reason}`)
  const known = Object.keys(given).filter((each) => table.find(each) !== undefined)
  return Object.fromEntries(known.map((each) => [each, table.read(given, each)])) as Parsed<Rows>
}

const statuses: Partial<Record<ErrorCode, number>> = {
  AuthorizationError: 401,
  TopicNotFound: 404,
  SubscriptionNotFound: 404,
  ConsumerBusy: 409,
  ProducerBusy: 409,
  IncompatibleSchema: 409,
  InvalidTopicName: 412,
  NotAllowedError: 412,
  ProducerBlockedQuotaExceededError: 503,
  ProducerBlockedQuotaExceededException: 503,
  ServiceNotReady: 503,
  TopicTerminatedError: 503,
}

export function httpErrorOf(error: unknown): { readonly status: number; readonly message: string } {
  if (error instanceof HttpError) return error
  if (isError(error, 'ApiFailed') && error.data.status === 429) return new HttpError(429, error.message)
  if (error instanceof ZodError) return new HttpError(412, z.prettifyError(error))
  if (error instanceof SyntaxError || error instanceof URIError) return new HttpError(400, error.message)
  if (error instanceof SharingRefused && error.refusal === 'in-use')
    return new HttpError(412, 'Subscription has active connected consumers')
  const { code, message } = pulsarErrorOf(error)
  return new HttpError(statuses[code] ?? 500, message)
}

/** Decodes a segment of a path. Clients encode the name of a topic as in a form, where `+` stands for a space. */
export function decodeName(segment: string, isTopic: boolean): string {
  return decodeURIComponent(isTopic ? segment.replaceAll('+', ' ') : segment)
}

export function requireAdministrator({ login }: Call): void {
  if (!login.isAdministrator) refuse(401, 'This operation requires super-user access')
}

export function requireTenant({ login, broker }: Call, tenant: string): void {
  if (!login.isAdministrator && !broker.tenancy.administeredBy(login.user.name).includes(tenant))
    refuse(401, "Don't have permission to administrate resources on this tenant")
}

/** Returns the core's name for the namespace in the path, which must exist and belong to the caller's tenant. */
export async function administeredNamespace(call: Call): Promise<string> {
  const namespace = namespaceIn(call)
  requireTenant(call, tenantOf(namespace))
  return (await call.broker.hasNamespace(namespace)) ? namespace : refuse(404, 'Namespace does not exist')
}

export function namespaceIn({ names }: Call): string {
  return coreNamespaceOf(`${names[0]}/${names[1]}`)
}

/** Resolves with undefined if the group does not exist, for example because a reader has just left. */
export function unlessGone<R>(asking: Promise<R>): Promise<R | undefined> {
  return asking.catch((error) =>
    error instanceof SharingRefused && error.refusal === 'no-group' ? undefined : Promise.reject(error),
  )
}

/** Returns undefined unless `text` is a string. */
export function textOf(text: unknown): BinaryResponse | undefined {
  return typeof text === 'string' ? new BinaryResponse(Buffer.from(text), { 'content-type': 'text/plain' }) : undefined
}
