import type { Peer } from '../../types.ts'
import type { AccessOptions } from '../access.ts'

export interface StompOptions extends Partial<AccessOptions> {
  /** The peer to serve, which must run in this process. */
  peer: Peer
}

export interface StompServer extends AsyncDisposable {
  readonly endpoint: string
}

export function serveStomp(_options: StompOptions): Promise<StompServer> {
  throw new Error('SCAFFOLD')
}
