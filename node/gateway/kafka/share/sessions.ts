/**
 * The share sessions of one listener. A session belongs to a member and its user, so each of the user's connections
 * can use it. As in Kafka, it ends with the connection that opened it last, whose limits it counts towards.
 */
import { limits } from '../../../base/limits.ts'
import { getOrAdd } from '../../../base/wire/maps.ts'
import { fail } from '../errors.ts'
import type { Call, Session } from '../session.ts'
import { ShareSession } from './session.ts'

export interface MemberName {
  readonly groupId: string
  readonly memberId: string
}

/** Listeners share nothing, because the client of an anonymous listener can give itself any user's name. */
const ofListeners = new WeakMap<Session['cluster'], ShareSessions>()

export class ShareSessions {
  readonly #all = new Map<string, ShareSession>()
  /** The keys of the sessions that end with each connection. */
  readonly #owned = new WeakMap<Session, Set<string>>()

  static of({ cluster }: Session): ShareSessions {
    return getOrAdd(ofListeners, cluster, () => new ShareSessions())
  }

  /** A member that opens its session again keeps its locks. */
  open(member: MemberName, { session, clientId }: Call): ShareSession {
    if (session.closed.aborted) fail('SHARE_SESSION_NOT_FOUND')
    const key = keyOf(member, session)
    const known = this.#all.get(key)
    const owned = this.#ownedBy(session)
    if (!owned.has(key)) {
      if (owned.size >= limits.kafkaShareSessionsMax) fail('SHARE_SESSION_LIMIT_REACHED')
      this.requireRoom(session, known?.size ?? 0)
    }
    if (known !== undefined) this.#ownedBy(known.session).delete(key)
    owned.add(key)
    const share = known ?? new ShareSession(session, member.groupId, clientId.slice(0, limits.servedNameCharsMax))
    this.#all.set(key, share)
    share.reopen(session)
    return share
  }

  resume(member: MemberName, session: Session): ShareSession {
    return this.#all.get(keyOf(member, session)) ?? fail('SHARE_SESSION_NOT_FOUND')
  }

  /** Fails unless the sessions of the connection can have this many more partitions. */
  requireRoom(owner: Session, added: number): void {
    const sizes = Array.from(this.#ownedBy(owner), (key) => this.#all.get(key)?.size ?? 0)
    if (sizes.reduce((sum, size) => sum + size, added) > limits.kafkaSharePartitionsMax)
      fail('SHARE_SESSION_LIMIT_REACHED', 'The session has too many partitions.')
  }

  async close(member: MemberName, share: ShareSession): Promise<void> {
    const key = keyOf(member, share.session)
    // The session may have ended while its last request waited, and the member may have a new one.
    if (this.#all.get(key) === share) await this.#end(key, share)
  }

  #end(key: string, share: ShareSession): Promise<void> {
    this.#all.delete(key)
    this.#ownedBy(share.session).delete(key)
    return share.close()
  }

  #ownedBy(session: Session): Set<string> {
    return getOrAdd(this.#owned, session, () => {
      const keys = new Set<string>()
      session.closed.addEventListener('abort', () => {
        for (const key of keys)
          session.scope.clock.tasks.run('close a share session', this.#end(key, this.#all.get(key) as ShareSession))
      })
      return keys
    })
  }
}

function keyOf({ groupId, memberId }: MemberName, { scope, login }: Session): string {
  return JSON.stringify([scope.namespace, login.user.name, groupId, memberId])
}
