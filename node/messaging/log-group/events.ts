/** Provides the events that an application receives from `events()` of a consumer group on a log. */
import { sleep } from '../../base/async.ts'
import { Inbox } from '../../base/inbox.ts'
import { limits } from '../../base/limits.ts'
import type { Clock } from '../../base/ports.ts'
import { expecting } from '../../base/tasks.ts'
import type { GroupEvent, TopicName } from '../../base/types.ts'
import { type GroupMemberEntry, peerOfMember } from '../log-progress/members.ts'

interface Listener {
  readonly log: TopicName
  readonly group: string
  readonly inbox: Inbox<GroupEvent>
}

/** Distributes the events of this peer's group members to listeners. */
export class GroupEvents {
  readonly #listeners = new Set<Listener>()

  emit(log: TopicName, group: string, event: GroupEvent): void {
    for (const each of this.#listeners) if (each.log === log && each.group === group) each.inbox.push(event)
  }

  listen(log: TopicName, group: string): { inbox: Inbox<GroupEvent>; end(): void } {
    const listener = { log, group, inbox: new Inbox<GroupEvent>(limits.eventsMax) }
    this.#listeners.add(listener)
    const end = () => {
      this.#listeners.delete(listener)
      listener.inbox.clear()
    }
    return { inbox: listener.inbox, end }
  }

  close(): void {
    for (const { inbox } of this.#listeners) inbox.clear()
    this.#listeners.clear()
  }
}

export interface Watching {
  readonly inbox: Inbox<GroupEvent>
  readonly clock: Clock
  look(): Promise<readonly GroupMemberEntry[]>
}

/** Polls the member list and emits `joined` and `left` events. Resolves when the listener has ended. */
export async function watchMembers({ inbox, clock, look }: Watching): Promise<void> {
  let before: readonly GroupMemberEntry[] | undefined
  while (!inbox.hasEnded) {
    const members = await look().catch(expecting('NoMajority'))
    const tell = (type: 'joined' | 'left', some: readonly GroupMemberEntry[], others: readonly GroupMemberEntry[]) => {
      for (const { id } of some)
        if (!others.some((other) => other.id === id)) inbox.push({ type, peer: peerOfMember(id), time: clock.now() })
    }
    if (members !== undefined && before !== undefined) {
      tell('joined', members, before)
      tell('left', before, members)
    }
    before = members ?? before
    await sleep(clock, limits.logGroupReportMs)
  }
}
