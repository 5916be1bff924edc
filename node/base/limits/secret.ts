/** Limits for the rotation of the cluster secret, and for invites. */
import { KiB, MiB, second } from './units.ts'

export const secretLimits = {
  /** Secrets that a peer remembers. A member that has missed this many rotations needs a new invite. */
  secretsMax: 64,
  /** The size of a message from a peer that has not proved a secret yet. A larger message closes the connection. */
  admissionBytesMax: 1 * KiB,
  /** The size of a keyring, which takes 60 bytes for each peer. A rotation that would exceed the limit is refused. */
  keyringBytesMax: 2 * MiB,
  /** How long a rotation waits for the council, and then for the running peers to confirm the new secret (guess). */
  rotationMs: 15 * second,
  /** Peers that a rotation asks for their confirmation at the same time. Each of them needs a connection. */
  rotationChecksMax: 8,
  /** Unexpired invites that one peer has issued. At the limit, the peer refuses to issue more. */
  invitesMax: 1_000,
  /** How long an invite for one use is valid by default. */
  inviteMs: 24 * 3_600 * second,
} as const
