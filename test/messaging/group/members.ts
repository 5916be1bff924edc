/** Members on one store in memory, under a clock that is moved by hand: what one tells, all have read in the next moment. */

import type { Group, GroupOptions, TopicName } from '../../../node/base/types.ts'
import { peerIdOf, signingKeyOf } from '../../../node/base/wire/key.ts'
import { Groups } from '../../../node/messaging/group/groups.ts'
import type { MemberParts } from '../../../node/messaging/group/member.ts'
import { Parking } from '../../../node/messaging/group/membership/parking.ts'
import { codecOf } from '../../../node/messaging/topic/codec.ts'
import type { Topics } from '../../../node/messaging/topic/topics.ts'
import { HybridClock } from '../../../node/storage/feed/hlc.ts'
import { FeedWriter } from '../../../node/storage/feed/writer.ts'
import { memoryDisk } from '../../../node/storage/store/memory.ts'
import { openState } from '../../../node/storage/store/state.ts'
import { openStore } from '../../../node/storage/store/store.ts'
import type { TopicLog } from '../../../node/storage/store/topic-log.ts'
import { handClock } from '../../helper/clock.ts'
import { seal } from '../../helper/seal.ts'

export const jobs = 'jobs' as TopicName
export const control = '$groups.jobs.work' as TopicName

export async function place() {
  const clock = handClock()
  const store = await openStore({ clock, disk: memoryDisk(), openState: () => openState(null) }, { data: null })
  const hybrid = new HybridClock(() => clock.now())

  /** A peer: it writes feeds of its own to the logs that all share. */
  function peer(number: number) {
    const key = signingKeyOf(new Uint8Array(32).fill(number))
    const writers = new Map<TopicName, FeedWriter>()
    const blamed: string[] = []
    const reached: string[] = []
    let writing = Promise.resolve()
    const append: Topics['append'] = async (topic, record, { onWritten }) => {
      const writer = writers.get(topic) ?? new FeedWriter(key, topic, clock.now(), new Uint8Array(8).fill(number))
      writers.set(topic, writer)
      const batch = seal(writer, [record], hybrid.stamp())
      const { feed } = batch.head
      const { seq, firstIndex: index } = batch.head.fields
      writing = writing.then(async () => {
        await (await store.open(topic)).append([batch])
      })
      await writing
      onWritten?.()
      return { feed, seq, index, copies: 0 }
    }
    const parts = {
      me: peerIdOf(key.publicKey),
      topics: {
        append,
        confirmAcks: async () => {},
        latest: () => async () => {},
        meet: async () => {},
        strangers: () => [],
        behindMs: () => 0,
        restoring: () => undefined,
      },
      placement: { carry: (topic: TopicName) => store.open(topic), drop: () => {}, held: () => [] },
      sync: {
        friends: () => [],
        holders: () => [],
        hasGap: () => false,
        settled: async () => true,
        unanswered: () => [],
        onHolder: () => () => {},
      },
      pulses: {
        run: number,
        sentAgeMs: 0,
        resting: [],
        parking: new Parking(),
        park: () => false,
        onLate: () => {},
        ageMs: () => Number.POSITIVE_INFINITY,
        isOtherRun: () => false,
        isPulsing: () => false,
        isDue: () => false,
        want: () => {},
        onRest: () => {},
        onWake: () => {},
        onBeatWritten: () => {},
      },
      presence: { cards: () => [], carriersOf: () => [], onChange: () => () => {} },
      registry: { deletedAt: () => 0, setParent: () => undefined },
      clock,
      onMisbehaved: (by: string) => void blamed.push(by),
      onLimit: (limit: string) => {
        reached.push(limit)
        return () => void reached.splice(reached.indexOf(limit), 1)
      },
    } as unknown as MemberParts
    const groups = new Groups(parts)
    return {
      id: parts.me,
      blamed,
      /** Limits that it says stop it. */
      reached,
      groups,
      group: (options: GroupOptions = {}) =>
        groups.group(jobs, 'work', { from: 'earliest', ...options }, codecOf('json')) as Group<number>,
      /** Whatever it likes, on any topic. */
      say: (topic: TopicName, value: Uint8Array | string) =>
        append(topic, { value: Buffer.from(value), time: clock.now() }, { confirm: 0, timeoutMs: 1 }),
      publish(value: number) {
        return this.say(jobs, String(value))
      },
    }
  }

  /** Moves the clock on in steps, between which everything that waits for nothing but a turn is done. */
  async function pass(ms: number, stepMs = 250): Promise<void> {
    for (let left = ms; left > 0; left -= stepMs) {
      clock.pass(Math.min(left, stepMs))
      await settle()
    }
  }

  return { clock, store, peer, pass, log: (topic: TopicName): Promise<TopicLog> => store.open(topic) }
}

/** Turns enough for a write and what follows from it. */
export async function settle(): Promise<void> {
  for (let turn = 0; turn < 5; turn++) await new Promise<void>((resolve) => setImmediate(resolve))
}
