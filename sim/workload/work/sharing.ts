/**
 * The `sharing` workload: every peer appends to one log, and consumes it in a `shared` group and in a `keys` group.
 * Delayed and returned records leave gaps in the progress of the groups.
 */

import type { Log, LogGroupRecord } from '../../../node/index.ts'
import { background } from '../../background.ts'
import type { Plan } from '../../plan.ts'
import { calmAfterMs } from '../gateway/machine.ts'
import type { Application } from './application.ts'
import { type SharedEvent, type SharingGroup, sharingGroups, sharingLog } from './history.ts'

const lateEvents = 10

export async function runSharing(app: Application, plan: Plan): Promise<void> {
  const { sharing } = app.history
  const log = app.peer.log<number>(sharingLog, { partitions: 2 })
  while (!sharing.hasLog) {
    if (app.name === plan.peers[0]?.name)
      sharing.hasLog = (await app.attempt(() => log.create().then(() => true))) === true
    await app.sleep(200)
  }
  for (const mode of sharingGroups) background(consume(app, log, mode))
  background(appendAll(app, log, plan))
  for (;;) {
    await app.attempt(() => log.status())
    await app.sleep(1_000)
  }
}

async function appendAll(app: Application, log: Log<number>, { safetyMs }: Plan): Promise<void> {
  const { finished } = app.history.sharing
  if (finished.has(app.name)) return
  while (app.now < safetyMs) {
    background(append(app, log, false))
    await app.sleep(app.random.pick([1, 1, 200, 1_000]))
  }
  await app.sleep(safetyMs + calmAfterMs - app.now)
  await Promise.all(Array.from({ length: lateEvents }, () => append(app, log, true)))
  finished.add(app.name)
}

async function append(app: Application, log: Log<number>, isLate: boolean): Promise<void> {
  const { events } = app.history.sharing
  const delayMs = app.random.chance(0.15) ? app.random.pick(isLate ? [500, 2_000] : [500, 4_000, 15_000]) : 0
  const key = `k${app.random.int(1, 6)}`
  const event: SharedEvent = {
    id: events.length,
    peer: app.name,
    key,
    at: app.now,
    delayMs,
    isLate,
    place: undefined,
    groups: new Map(),
  }
  events.push(event)
  event.place = await app.attempt(() => log.append(event.id, { key, delayMs }))
  if (event.place !== undefined) event.confirmedAt = app.now
}

/** A consumer ends from time to time, so that keys also move between consumers without any fault. */
async function consume(app: Application, log: Log<number>, mode: SharingGroup): Promise<void> {
  for (;;) {
    const group = log.group(mode, { mode, from: 'earliest', maxReceives: 0 })
    const [received, stop] = [new Set<number>(), new AbortController()]
    background(app.sleep(app.random.pick([3_000, 10_000, 200_000])).then(() => stop.abort()))
    await app.attempt(async () => {
      for await (const record of group.consume({ concurrency: app.random.pick([1, 5, 50]), signal: stop.signal })) {
        check(app, mode, record, received)
        background(settle(app, mode, record))
      }
    })
    await app.sleep(app.random.pick([1, 1_000]))
  }
}

function check(app: Application, mode: SharingGroup, record: LogGroupRecord<number>, received: Set<number>): void {
  const { events, wrongs } = app.history.sharing
  const event = events[record.value] as SharedEvent
  const what = `${app.name} received event ${event.id} in the ${mode} group at ${Math.round(app.now)} ms`
  const report = (text: string) => wrongs.push({ text, partition: record.partition, at: app.now })
  received.add(event.id)
  if (event.groups.get(mode) === 'acknowledged') report(`${what}, after its acknowledgement was confirmed`)
  const earlyMs = event.at + event.delayMs - app.now
  if (earlyMs > 0) app.history.sharing.early.push({ what, sender: event.peer, earlyMs, at: app.now })
  if (mode !== 'keys') return
  const isOvertaken = ({ id, key, place, delayMs, groups }: SharedEvent) =>
    key === event.key &&
    delayMs === 0 &&
    (place?.offset ?? record.offset) < record.offset &&
    !groups.has(mode) &&
    !received.has(id)
  const overtaken = events.find(isOvertaken)
  if (overtaken !== undefined) report(`${what}, but not the unfinished event ${overtaken.id} with the same key`)
}

async function settle(app: Application, mode: SharingGroup, record: LogGroupRecord<number>): Promise<void> {
  const { groups, isLate } = app.history.sharing.events[record.value] as SharedEvent
  await app.sleep(app.random.pick([1, 20, 20, 300]))
  if (mode === 'shared' && !isLate && app.random.chance(0.15)) {
    // A record that is neither acknowledged nor returned comes again when its time has run out.
    if (app.random.chance(0.8)) await app.attempt(() => record.nack({ delayMs: app.random.pick([0, 500, 6_000]) }))
    return
  }
  if (!groups.has(mode)) groups.set(mode, 'processed')
  if (await app.attempt(() => record.ack().then(() => true))) groups.set(mode, 'acknowledged')
}
