/** The public types for the cluster secret and for invites. */
import type { PeerId } from './common.ts'

/** Rotates the cluster secret and issues invites. See docs/operate/security.md. */
export interface ClusterSecret {
  /** Describes the secret that this peer uses now. */
  status(): Promise<SecretStatus>
  /**
   * Replaces the cluster secret with a random secret while the cluster keeps running. All members and running guests
   * get the new secret, except removed peers and the peers in `without`. Those peers lose their connections.
   *
   * Rejects with `RotationRefused`, `InvalidOption`, `StorageFull` or `StorageFailed`.
   */
  rotate(options?: RotateOptions): Promise<Rotation>
  /**
   * Issues an invite that expires and does not contain the secret. The new peer exchanges the invite for the secret at
   * this peer, which must be running then. A rotation cancels all invites.
   *
   * Rejects with `InviteRefused`, `InvalidOption`, `StorageFull` or `StorageFailed`.
   */
  invite(options?: InviteOptions): Promise<IssuedInvite>
}

/** The cluster secret that this peer uses. */
export interface SecretStatus {
  /** The number of rotations so far. */
  generation: number
  /** The value for the option `mesh` of a new peer. Undefined while it is the secret that the user chose. */
  secret?: string
}

/** The options of `peer.secret.rotate()`. */
export interface RotateOptions {
  /** The names or ids of peers that must not get the new secret, in addition to the removed peers. Default: none. */
  without?: string[]
}

/** The new cluster secret, and the peers that have it. */
export interface Rotation {
  generation: number
  /** The value for the option `mesh` of a new peer. */
  secret: string
  /** The peers that may have the new secret, and the peers that were left out without having been removed. */
  peers: {
    id: PeerId
    name: string | undefined
    /** A `pending` peer has not confirmed the new secret. It gets the secret when it next connects. */
    state: 'rotated' | 'pending' | 'excluded'
    /** Set for a guest that is excluded because it was not running. It needs the new secret or a new invite. */
    isAbsentGuest?: true
  }[]
}

/** The lifetime of an invite. */
export interface InviteOptions {
  /** How long the invite is valid, in ms. Default: 24 hours. */
  expiresMs?: number
  /** If true, the invite admits only one peer. Default: false. */
  once?: boolean
}

/** An invite with which a new peer can join until it expires. */
export interface IssuedInvite {
  /** The value for the option `join` of the new peer. */
  invite: string
  addresses: string[]
  /** In ms since 1970, by the clock of the peer that issued the invite. */
  expiresAt: number
}
