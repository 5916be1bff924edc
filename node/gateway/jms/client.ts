import type { Broker } from '../contract.ts'
import type { ClientConnection } from '../kit/connection.ts'
import type { Login } from '../kit/login.ts'
import type { JmsClient } from './types.ts'

export interface JmsClientOptions {
  broker: Broker
  connection: ClientConnection
  login: Login
  namespace: string
}

/**
 * Enters the namespace, and reports the client's unsettled messages to the peer's status. Throws `JmsError` if the user
 * has no permissions in the namespace. The gateway still calls `connection.open` and `checkConnectionQuota`.
 */
export function openJmsClient(_options: JmsClientOptions): JmsClient {
  throw new Error('SCAFFOLD')
}
