/** The public types for links between meshes. */
import type { PeerId } from './common.ts'

/** The flows of a link, as the hub sees them. Each is `queue:NAME`, `topic:NAME`, `log:NAME` or `subject:FILTER`. */
export interface LinkFlows {
  /** The flows from the site to the hub. `{link}` in a name stands for the name of the link. */
  in?: readonly string[] | undefined
  /** The flows from the hub to the site. */
  out?: readonly string[] | undefined
}

/** The settings of a link on its hub. A setting that you omit stays as it is. */
export interface LinkSettings extends LinkFlows {
  /** The hub's namespace for the flows, which cannot be changed. The site uses its default namespace. Default: `/`. */
  namespace?: string | undefined
  /** Limits the compressed bytes per second in each direction. `null` removes the limit. Default: no limit. */
  bytesPerSecond?: number | null | undefined
}

/** The options of `links.invite()`. */
export interface LinkInviteOptions extends LinkSettings {
  /** How long the invite can be used for the first connection, in ms. Default: seven days. */
  expiresMs?: number | undefined
}

/** An invite for the option `link` of one site. */
export interface LinkInvite {
  invite: string
  /** The addresses of the hub that the invite names. */
  addresses: string[]
  expiresAt: number
}

/** One flow of a link. All flows of subjects in one direction share their backlog. */
export interface LinkFlow {
  flow: string
  /** `in` leads to the hub, and `out` to the site. */
  direction: 'in' | 'out'
  /** The messages that wait at the source. Undefined if that is unknown, as it is for a site that is offline. */
  backlog?: number | undefined
  oldestAgeMs?: number | undefined
  /** The records that the retention of a log, stream or topic has removed before they were sent. */
  missed?: number | undefined
  /** Why the flow waits, although the link is connected. */
  problem?: string | undefined
}

/** A link of this cluster. */
export interface LinkSummary {
  name: string
  /** What this cluster is to the link. */
  role: 'hub' | 'site'
  /** `invited` means that no site has used the invite yet, and `refused` that the hub has turned this site away. */
  state: 'connected' | 'offline' | 'invited' | 'refused'
  namespace: string
  bytesPerSecond?: number | undefined
  /** The peer of this cluster that has the connection, and the address of the other side. */
  peer?: PeerId | undefined
  address?: string | undefined
  /** How long the link has been connected or offline. Undefined if no running peer knows. */
  sinceMs?: number | undefined
  /** Why the link is not connected. */
  problem?: string | undefined
  /** Set while two sites use the link at once, as happens with a cloned disk. */
  isShared?: true
  flows: LinkFlow[]
}

/**
 * Links connect this cluster, as a hub or as a site, with other clusters. The methods that change something reject
 * with `InvalidOption` or `NoMajority`.
 */
export interface MeshLinks {
  /** Lists the links, sorted by name. */
  list(): Promise<LinkSummary[]>
  /** On a hub, creates or changes a link, and creates its missing queues, topics and logs. */
  configure(name: string, settings: LinkSettings): Promise<void>
  /**
   * Like `configure`, and returns an invite that admits one site. A site that uses it replaces the link's earlier site.
   * A peer of the hub must have the option `linkListen`.
   */
  invite(name: string, options?: LinkInviteOptions): Promise<LinkInvite>
  /** Makes this cluster a site of the invite's hub, like the option `link`. Resolves with the name of the link. */
  join(invite: string): Promise<string>
  /**
   * On a site, consents to further flows. By default, these are the flows that the hub asks for now. With `all`, the
   * hub may add any flow in the future.
   */
  accept(name: string, flows?: LinkFlows & { all?: boolean | undefined }): Promise<void>
  /** Deletes a link, and forgets what waits for it in topics, logs and subjects. On a hub, this locks the site out. */
  delete(name: string): Promise<void>
}
