/** Applies and exports definitions, through a peer in this process or in another. */
import type { Applied, ApplyOptions, Peer } from '../base/types.ts'
import { brokerOf } from './contract.ts'

/** A client object for a peer that runs in another process. */
export interface RemoteDefinitions {
  applyDefinitions(options: Omit<ApplyOptions, 'peer'>): Promise<Applied>
  definitions(): Promise<object>
}

export async function applyDefinitions({ peer, ...options }: ApplyOptions): Promise<Applied> {
  const remote = peer as Partial<RemoteDefinitions>
  if (remote.applyDefinitions !== undefined) return remote.applyDefinitions(options)
  if (!isFromRabbitmq(options.definitions)) return { changes: await brokerOf(peer, 'api').applyDefinitions(options) }
  const { importHere } = await import('./rabbitmq/import.ts')
  return { changes: [], imported: await importHere({ peer, ...options }) }
}

export async function definitionsOf(peer: Peer): Promise<object> {
  return (peer as Partial<RemoteDefinitions>).definitions?.() ?? brokerOf(peer, 'api').definitions()
}

/** A file that was written by hand may lack RabbitMQ's version, but it then has some of RabbitMQ's other fields. */
function isFromRabbitmq(definitions: unknown): boolean {
  const all: Record<string, unknown> = Object(definitions)
  const has = (object: unknown, fields: string[]) => fields.some((field) => field in Object(object))
  const marks = ['vhost', 'arguments', 'auto_delete', 'destination_type', 'password_hash', 'tags', 'definition']
  if ('format' in all) return false
  if (has(all, ['rabbit_version', 'rabbitmq_version', 'vhosts', 'global_parameters', 'topic_permissions'])) return true
  return Object.values(all).some((list) => Array.isArray(list) && list.some((each) => has(each, marks)))
}
