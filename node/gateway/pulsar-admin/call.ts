/** One request to the admin API, and the checks that its routes share. */

import { tenantOf } from '../../broker/tenancy.ts'
import type { Peer } from '../../types.ts'
import type { Broker } from '../contract.ts'
import type { Login } from '../kit/login.ts'
import { coreNamespaceOf } from '../pulsar/names.ts'

export interface Call {
  readonly peer: Peer
  readonly broker: Broker
  readonly login: Login
  /** Whether the port needs no login. */
  readonly isOpen: boolean
  /** The host name under which the client has reached this peer. */
  readonly host: string
  /** The decoded segments of the path for which the route's pattern has `*`. */
  readonly names: readonly string[]
  readonly query: URLSearchParams
  readonly body: unknown
}

/** The keys are a method and a pattern, such as `GET tenants/*`. A route that returns nothing responds with 204. */
export type Routes = Readonly<Record<string, (call: Call) => unknown>>

export class HttpError extends Error {
  readonly status: number

  constructor(status: number, reason: string) {
    super(reason)
    this.status = status
  }
}

export function refuse(status: number, reason: string): never {
  throw new HttpError(status, reason)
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
