/** The public types for definitions. See docs/start/definitions.md. */
import type { Peer } from './peer.ts'

/** The options of `applyDefinitions()`. */
export interface ApplyOptions {
  peer: Peer
  /** The parsed file, in Grapevine's format or as RabbitMQ exports it. */
  definitions: unknown
  /** If true, only checks the definitions and reports the changes. */
  dryRun?: boolean | undefined
  /**
   * If true, an existing object that cannot be changed to match its definition is skipped instead of refused, and a
   * failed import of RabbitMQ's definitions is not rolled back.
   */
  skipConflicts?: boolean | undefined
}

/** An object that `applyDefinitions()` creates, changes or skips. */
export interface DefinitionChange {
  /** The section of the file, such as `queues`. */
  section: string
  namespace?: string
  name: string
  action: 'create' | 'change' | 'skip'
  /** Why the object was skipped. */
  reason?: string
  /** The names of the changed settings. */
  fields?: string[]
}

/** The result of `applyDefinitions()`. */
export interface Applied {
  /** Empty for RabbitMQ's format. */
  changes: DefinitionChange[]
  /** Set for RabbitMQ's format. The counts include the objects that existed. */
  imported?: {
    exchanges: number
    queues: number
    bindings: number
    skipped: { what: string; name: string; vhost?: string | undefined; reason: string }[]
  }
}
