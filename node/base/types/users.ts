/** The public types for users, permissions and quotas. */

/**
 * A user's permissions in one namespace. Each permission is a regular expression that is matched against the names of
 * queues and exchanges. As in RabbitMQ, a pattern can match anywhere in a name unless you anchor it with `^` and `$`.
 * The empty pattern matches no name.
 */
export interface Rights {
  /** The queues and exchanges that the user may declare and delete. */
  configure: string
  /** The queues and exchanges that the user may publish to, or make the destination of a binding. */
  write: string
  /** The queues that the user may consume from and purge, and the exchanges that the user may bind from. */
  read: string
}

/** How the cluster stores a user's password. */
export interface PasswordOptions {
  /**
   * If true, every peer stores the plain password in addition to its hash, so that the password can serve as an SQS
   * secret key. The default is false for a new user. For an existing user, the default is the current setting.
   */
  sqs?: boolean | undefined
}

/** The password and the roles of a user. */
export interface UserOptions extends PasswordOptions {
  /** A user without a password can log in only with a client certificate. */
  password?: string | undefined
  /** If true, the user may manage all namespaces through the HTTP API and the admin APIs. Default: false. */
  administrator?: boolean | undefined
  /** If true, the user sees the state of the whole cluster, but no messages, and changes nothing. Default: false. */
  readOnly?: boolean | undefined
}

/** A user with roles and permissions, but without secrets. */
export interface UserSummary {
  name: string
  administrator: boolean
  /** Set only for a user with the read-only role. */
  readOnly?: true
  hasPassword: boolean
  sqs: boolean
  rights: (Rights & { namespace: string })[]
}

/**
 * Manages the users that clients log in as. Users are shared by the whole cluster, and a change resolves
 * when the connected peers have received it. Methods reject with `InvalidOption` (also for an unknown user),
 * `RegistryFull`, `StorageFull`, `StorageFailed` or `PeerClosed`.
 */
export interface Users {
  /** Lists the users, sorted by name. Does not include users from the file given to `grapevine up --users`. */
  list(): Promise<UserSummary[]>
  /**
   * Creates a user without any permissions. After the cluster's first user has been created, every client
   * must log in, even if you later delete all users.
   */
  add(name: string, options?: UserOptions): Promise<void>
  /** Deletes the user, and closes the user's connections on all peers. */
  remove(name: string): Promise<void>
  /** Changes the user's password. Open connections stay open. */
  setPassword(name: string, password: string, options?: PasswordOptions): Promise<void>
  /** Grants or revokes the administrator role, which replaces the read-only role. The permissions stay unchanged. */
  setAdministrator(name: string, administrator: boolean): Promise<void>
  /** Grants or revokes the read-only role. Rejects for an administrator, and for a user with permissions. */
  setReadOnly(name: string, readOnly: boolean): Promise<void>
  /** Replaces the user's role in one step. Rejects with `read-only` for a user with permissions. */
  setRole(name: string, role: 'administrator' | 'read-only' | 'none'): Promise<void>
  /** Replaces the user's permissions in a namespace, such as `/`. A permission that you omit matches no name. */
  setRights(name: string, namespace: string, rights: Partial<Rights>): Promise<void>
  /** Removes the user's permissions in a namespace, and closes the user's connections to that namespace. */
  clearRights(name: string, namespace: string): Promise<void>
  /** Returns the quotas, keyed by namespace. Namespaces without limits are omitted. */
  quotas(): Promise<Record<string, Quota>>
  /** Replaces the limits of a namespace. `{}` removes all limits. Existing queues and connections are not affected. */
  setQuota(namespace: string, quota: Quota): Promise<void>
}

/** Limits on the clients of a namespace or a tenant. They do not apply to a peer's own API. */
export interface Quota {
  /** The maximum number of queues and plain topics. */
  maxQueues?: number | undefined
  /** The maximum number of connections, counted across all peers. */
  maxConnections?: number | undefined
  /** New messages are refused while any one peer stores this many bytes for the namespace or tenant. */
  maxStorageBytes?: number | undefined
  /** How many bytes the clients may send to each peer per second. The peer slows down clients that send more. */
  maxBytesPerSecond?: number | undefined
}
