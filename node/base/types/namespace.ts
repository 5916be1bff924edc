/** The public types for managing namespaces. */

import type { Quota } from './users.ts'

/** A namespace and its contents. The lists are sorted, and contain plain names without the namespace's prefix. */
export interface NamespaceSummary {
  name: string
  /** Empty if the namespace has no limits. */
  quota: Quota
  /** Does not include the topics in which the queues are stored. */
  topics: string[]
  /**
   * Includes temporary (in-memory) queues. The exception is a temporary queue that has a server-generated name and is
   * on another peer.
   */
  queues: string[]
  exchanges: string[]
  logs: string[]
  policies: string[]
  /** The users that have permissions in the namespace. */
  users: string[]
  /** The subjects that have schemas. Missing if they cannot be read in time. */
  schemas?: string[]
  /** The number of retained values. Missing if only other peers store them, or if they cannot be read in time. */
  retained?: number
}

/**
 * Manages the namespaces of the cluster. A namespace exists if it was created, has a quota, or contains anything. The
 * default namespace `/` always exists.
 *
 * A change resolves when the connected peers have received it. Methods reject with `InvalidOption` (also for an unknown
 * namespace), `RegistryFull`, `StorageFull`, `StorageFailed` or `PeerClosed`.
 */
export interface Namespaces {
  /** Returns all namespaces, sorted by name. */
  list(): Promise<NamespaceSummary[]>
  get(name: string): Promise<NamespaceSummary>
  /**
   * Creates the namespace unless it exists, and sets the limits in `quota`. A namespace that was created in this way
   * continues to exist while it is empty.
   */
  create(name: string, quota?: Quota): Promise<NamespaceSummary>
  /** Changes the settings named in `change` and leaves the others as they are. `null` removes a setting. */
  configure(name: string, change: { [Limit in keyof Quota]?: number | null | undefined }): Promise<NamespaceSummary>
  /**
   * Deletes the namespace and its quota on all peers. Rejects for the default namespace.
   *
   * If the namespace has contents or permissions, you must pass `force: true`. The call then also deletes the contents
   * and removes the permissions. The contents include sessions and schedules. The users themselves remain.
   */
  delete(name: string, options?: { force?: boolean | undefined }): Promise<void>
}
