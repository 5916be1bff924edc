/** Answers the calls of `calls.ts` on the leader of a queue or group. */

import { expecting } from '../../base/tasks.ts'
import type { LogContext } from '../log/context.ts'
import type { LeaderCall, Replica } from '../log/contract.ts'
import { sharingErrors } from '../log-progress/refusal.ts'
import * as calls from './calls.ts'
import { earlierOf } from './feeder/start.ts'
import { listJobs } from './leader/job-list.ts'
import type { QueueLeader } from './leader/leader.ts'
import type { Leaders } from './leaders.ts'

type Handler<R, A> = (leader: QueueLeader, request: R, arrivedAt: number) => Promise<A | undefined>

export function serveCalls(
  logs: LogContext,
  leaders: Leaders,
  leaderOf: (partition: Replica) => QueueLeader | undefined,
): void {
  const answer = async <R, A>(leader: QueueLeader | undefined, request: R, handler: Handler<R, A>) => {
    if (leader === undefined) return undefined
    const { partition } = leader
    const arrivedAt = logs.steady.now()
    await leader.loaded
    if (leader.isMigrating) await leader.imported()
    if (!logs.authority.holds(partition)) await new Promise<void>((resolve) => partition.confirm(resolve))
    return leader.isCurrent ? handler(leader, request, arrivedAt).catch(expecting(...sharingErrors)) : undefined
  }
  const serve = <R, A extends object>(call: LeaderCall<R, A>, handler: Handler<R, A>): void =>
    logs.calls.serve(call, (partition, request) => answer(leaderOf(partition), request, handler))

  // Monitoring counts every queue, so a count neither loads a leader nor keeps it loaded.
  logs.calls.serve(calls.countCall, async (partition, request) => {
    const counted = leaders.countedOf(partition)
    if (counted !== undefined && logs.authority.holds(partition)) return counted
    return answer(leaders.get(partition.topic) ?? leaderOf(partition), request, (leader) => leader.count())
  })
  serve(calls.takeCall, ({ dispatcher }, request, arrivedAt) => dispatcher.take(request, arrivedAt))
  serve(calls.settleCall, async (leader, request) => ({
    ...(await leader.settle(request)),
    inFlight: leader.state.index.counts.lent,
  }))
  serve(calls.jobCall, ({ jobs }, { id, waitMs }) => jobs.status(id, waitMs))
  serve(calls.jobsCall, listJobs)
  serve(calls.cancelCall, async ({ jobs }, { id, isRepeat }) => ({ isCancelled: await jobs.cancel(id, isRepeat) }))
  serve(calls.familyCall, async (leader, request) => (leader.isServing ? leader.families.hear(request) : undefined))
  serve(calls.childrenCall, ({ families }, { id, from }) => families.children(id, from))
  serve(calls.resumeCall, async (leader) => {
    leader.act(() => leader.throttle.resume())
    await leader.state.store.saved()
    return {}
  })
  serve(calls.eventsCall, ({ events }, { cursor }) => events.after(cursor))
  serve(calls.purgeCall, async (leader, request) =>
    leader.isServing ? { removed: await leader.purge(request) } : undefined,
  )

  serve(calls.roomCall, async (leader, { bytes, count }) => ({
    hasRoom: leader.act(() => leader.sends.hasRoom(bytes, count)),
  }))
  serve(calls.fitCall, async (leader, { sizes }) =>
    leader.isServing ? { count: leader.act(() => leader.sends.countFitting(sizes)) } : undefined,
  )
  serve(calls.deadSummaryCall, async (leader) => (leader.isServing ? leader.deadSummaries.current() : undefined))
  serve(calls.latestCall, async (leader, { offset }) => {
    const { index } = leader.state
    const note = leader.act(() => (index.standingOf(offset) === 'dying' ? undefined : index.noteOf(offset)))
    return note?.attempt ? { latest: { attempt: note.attempt, token: note.token, isOver: note.state !== 'lent' } } : {}
  })
  serve(calls.browseCall, async (leader, { from, max }) => {
    const { state, partition } = leader
    const { index } = state
    // An empty page must mean an empty queue, also just after a count.
    if (leader.isMigrating) return undefined
    if (partition.end > partition.committedEnd) await new Promise<void>((resolve) => partition.confirm(resolve))
    const offsets = leader.act(() => index.offsets(from).filter((offset) => index.standingOf(offset) !== 'dying'))
    return { end: leader.committedEnd, ...(await leader.reader.pack(offsets.take(max))).messages }
  })
  serve(calls.messageCall, async ({ reader }, { offset }) => (await reader.pack([offset])).messages)
  serve(calls.readCall, async ({ mirror }, { awaitsCopies }) => ({ end: await mirror.onReader(awaitsCopies) }))
  serve(calls.absorbedCall, async ({ state }) => {
    const absorbed = { ...state.facts.absorbed }
    await state.store.saved()
    return { absorbed, isRead: state.facts.isRead === true }
  })

  serve(calls.beginCall, async (leader, { start }) => {
    if (start !== undefined) leader.act(() => leader.feeder?.begin(start))
    const hasBegun = leader.feeder?.references.facts.start !== undefined
    await leader.state.store.saved()
    return { hasBegun }
  })
  serve(calls.widenCall, async (leader, { start }) => {
    const {
      feeder,
      logs: { me, run },
    } = leader
    const hasBegun = feeder?.references.facts.start !== undefined
    const id: calls.Holder = `${me}/${run}/${leader.partition.registers.version}`
    await leader.purge({ id, keepInFlight: false, start: hasBegun ? earlierOf(feeder.needs(), start) : start })
    return {}
  })
  serve(calls.groupCountCall, async (leader) => leader.feeder && leader.countGroup(leader.feeder))
  serve(calls.needsCall, async ({ feeder, state }) => {
    const start = feeder?.needs()
    await state.store.saved()
    return start && { start, seeks: state.facts.purges?.at(-1)?.id ?? '' }
  })
  serve(calls.batchCall, async ({ groupReader }, { offset }) => groupReader?.batchAt(offset))
}
