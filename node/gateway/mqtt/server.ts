import type { Peer } from '../../types.ts'
import type { AccessOptions } from '../access.ts'

export interface MqttOptions extends Partial<AccessOptions> {
  /** The peer to serve, which must run in this process. */
  peer: Peer
}

export interface MqttServer extends AsyncDisposable {
  readonly endpoint: string
}

export function serveMqtt(_options: MqttOptions): Promise<MqttServer> {
  throw new Error('SCAFFOLD')
}
