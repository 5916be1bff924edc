/** Asks the carriers of a topic for the timestamp of its newest record, so that a deletion covers their records. */
import { z } from 'zod'
import { within } from '../../base/async.ts'
import { limits } from '../../base/limits.ts'
import type { Clock } from '../../base/ports.ts'
import type { TopicName } from '../../base/types.ts'
import type { Calls, Subject } from '../../cluster/members/calls.ts'
import type { ReplicaPlacement } from './placement.ts'

const newestCalls: Subject<string, number> = {
  name: 'newest-time',
  request: z.string().max(limits.topicBytesMax),
  answer: z.number().min(0).max(limits.timeMsMax),
}

interface Parts {
  calls: Calls
  clock: Clock
  placement: Pick<ReplicaPlacement, 'carriers' | 'newestTime'>
}

export function serveNewestTimes({ calls, placement }: Omit<Parts, 'clock'>): void {
  calls.serve(newestCalls, (topic) => placement.newestTime(topic as TopicName))
}

/** A confirmed record is on two disks, so one silent carrier hides none. */
export function newestElsewhere({ calls, clock, placement }: Parts, topic: TopicName): Promise<number> {
  return within(clock, limits.registryTellMs, async (signal) => {
    const asked = placement.carriers(topic).map((peer) => calls.call(peer, newestCalls, topic, signal))
    return (await Promise.all(asked)).reduce<number>((newest, time = 0) => Math.max(newest, time), 0)
  })
}
