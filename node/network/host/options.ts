import type { Ports } from '../../base/ports.ts'
import type { FailedHandshake, OnRefused } from './transport.ts'

export interface HostOptions {
  /** The 32-byte seed of the peer's Ed25519 identity key. */
  seed: Uint8Array
  /** The multiaddrs to listen on. May be empty. */
  listen: readonly string[]
  /** The public multiaddrs that lead to this peer, such as a forwarded port. */
  announce?: readonly string[]
  mesh: string
  ports: Ports
  /** Called when a handshake fails, at most once per remote host in `limits.refusedEveryMs`. */
  onRefused: OnRefused
  onHandshakeFailed?: (failed: FailedHandshake) => void
  /**
   * Called on each contact with another process that has our identity, for example from a copy of our data directory.
   */
  onTwin?: () => void
}
