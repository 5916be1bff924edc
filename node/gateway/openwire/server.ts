import type { Peer } from '../../types.ts'
import type { AccessOptions } from '../access.ts'

export interface OpenWireOptions extends Partial<AccessOptions> {
  /** The peer to serve, which must run in this process. */
  peer: Peer
}

export interface OpenWireServer extends AsyncDisposable {
  readonly endpoint: string
}

export function serveOpenWire(_options: OpenWireOptions): Promise<OpenWireServer> {
  throw new Error('SCAFFOLD')
}
