/**
 * What `grapevine migrate` needs from each system. Both ends speak the system's protocol, because a peer serves it
 * too. So one client copies in either direction. `ends.ts` finds the ends, and `run.ts` drives a migration.
 */
import type { Peer } from '../../node/index.ts'

export interface Tls {
  readonly ca?: string | undefined
  readonly cert?: string | undefined
  readonly key?: string | undefined
}

export interface End {
  /** `Grapevine`, or the name of the other system. */
  readonly name: string
  readonly isGrapevine: boolean
  /** The URL's scheme without the colon, such as `amqps`. */
  readonly scheme: string
  /** Each is `HOST` or `HOST:PORT`. */
  readonly hosts: readonly [string, ...string[]]
  /** The URL's path without its first slash, still percent-encoded. */
  readonly path: string
  readonly query: URLSearchParams
  readonly user: string | undefined
  readonly password: string | undefined
  /** The contents of the PEM files. The scheme says whether TLS is used. */
  readonly tls: Tls
}

export interface Setting {
  readonly source: End
  readonly destination: End
  /** The HTTP API of the peer that is one of the ends. */
  readonly peer: Peer
  /** Whether `--only` selects the queue or topic. */
  isChosen(name: string): boolean
  /** Throws if a pattern of `--only` has selected no name so far. */
  requireChosen(): void
  /** A directory for what must outlast the command. It may not exist yet. Beside it is that of the other direction. */
  readonly folder: string
  /** Tells the user of a problem that the migration works around or retries. */
  warn(sentence: string): void
}

export interface Plan {
  /** The objects that the destination lacks. */
  readonly creates: readonly { readonly kind: string; readonly name: string }[]
  /** The queues or topics, with an estimate of the messages that are left to copy. */
  readonly copies: readonly { readonly name: string; readonly messages: number }[]
  /** What the destination has no counterpart for, or gets in another form. */
  readonly skips: readonly { readonly what: string; readonly why: string }[]
}

export interface Progress {
  /** The messages that the destination has confirmed since this command began. */
  readonly copied: number
  /** An estimate of the messages that only the source has. NaN if an end does not answer. */
  readonly left: number
  /** Why it is not safe to switch yet, although nothing may be left. */
  readonly obstacles: readonly string[]
}

export interface Verification {
  /** The number of messages that were compared. */
  readonly messages: number
  readonly differences: readonly { readonly name: string; readonly what: string }[]
}

export interface Migration {
  /** Changes nothing at either end. */
  plan(): Promise<Plan>
  /** Creates the missing objects. Safe to repeat. */
  create(): Promise<void>
  /** Copies until `stop` aborts, through outages of either end. Rejects only if a retry cannot help. */
  copy(stop: AbortSignal): Promise<void>
  /** Asks the ends, so that `left` is never older than the call. Called while `copy` runs. */
  progress(): Promise<Progress>
  /** Changes nothing at either end. */
  verify(): Promise<Verification>
  close(): Promise<void>
}

/** Rejects with an error that names the end and the cause, such as a refused login. */
export type OpenMigration = (setting: Setting) => Promise<Migration>

export interface System {
  readonly name: string
  /** As in `grapevine up --serve`. */
  readonly protocol: string
  readonly schemes: readonly string[]
  load(): Promise<{ open: OpenMigration }>
}
