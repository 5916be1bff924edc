/**
 * The interface for checking which queues and exchanges a user may configure, write and read. See
 * docs/operate/security.md.
 */
import type { Rulings } from './acls.ts'

/** `configure` allows declaring and deleting, `write` allows sending, and `read` allows receiving and purging. */
export type Right = 'configure' | 'write' | 'read'

/**
 * A user who has logged in. The methods always reflect the user's current permissions, and are cheap enough to call for
 * each message.
 */
export interface User {
  readonly name: string
  /** The sorted namespaces in which the user has permissions. Empty for a user who may use every namespace. */
  readonly namespaces: readonly string[]
  mayEnter(namespace: string): boolean
  /** `name` is the name of the queue or exchange as the client knows it, without the namespace's prefix. */
  may(right: Right, namespace: string, name: string): boolean
  /** Set if not even the topic permissions of a user with the same name apply. */
  readonly isUnrestricted?: boolean
  /** A token's roles and topic permissions. The cluster stores those of its own users as parameters. */
  readonly tags?: readonly string[] | undefined
  /** Returns undefined if no scope names routing keys for the exchange. Without `route`, asks for all keys. */
  mayRoute?(right: Right, namespace: string, exchange: string, route: string | undefined): boolean | undefined
  /** Whether the user has this grant on one log. See `grantOn`. */
  hasGrant?(right: Right, namespace: string, grant: string): boolean
  /** Set for a connection to which Kafka's ACLs apply. */
  readonly acls?: Rulings
  /** Returns the regular expression of the read permission, or undefined if the user may read everything. */
  readPattern?(namespace: string): string | undefined
}

/**
 * Returns a grant on one log, as Pulsar's admin API gives it. It is stored as an alternative of a pattern, but matches
 * no name, so it covers no queue. The id ends the grant with its log.
 */
export function grantOn({ name, id }: { name: string; id: string }): string {
  return `^${name.replace(/[\\^$.*+?()[\]{}|]/g, '\\$&')}$@${id}`
}

/** A user with all permissions. It stands for clients of a port that requires no login, and for the peer's own code. */
export const anybody: User = { name: '', isUnrestricted: true, namespaces: [], mayEnter: () => true, may: () => true }
