import * as assert from 'uvu/assert'
import { BatchLog } from '../../sim/report/batches.ts'
import { ConnectionLog } from '../../sim/report/connections.ts'
import { journeysOf } from '../../sim/report/journey.ts'
import { Recorder } from '../../sim/report/recorder.ts'
import { copiesOf } from '../../sim/report/recording.ts'
import { recordingHtml } from '../../sim/report/report.ts'
import { World } from '../../sim/world/world.ts'
import { suite } from '../helper/suite.ts'
import { madeRecording } from './made-recording.ts'

const test = suite('sim')

async function story(world: World): Promise<void> {
  const a = world.addPeer({ name: 'a' })
  const b = world.addPeer({ name: 'b', join: [a], carry: ['t'] })
  await a.start()
  await b.start()
  await world.sleep(1_000)
  await a.within(() => a.peer.topic('t').publish(1, { confirm: 1 }))
  b.pause()
  b.resume()
  b.crash('killed')
  await world.sleep(1_000)
}

test('a recorder notes lives, connections and copies, and leaves the trace as it is', async () => {
  const plain = new World({ seed: 1 })
  await plain.run(story)
  const recorded = new World({ seed: 1 })
  const recorder = new Recorder(recorded)
  await recorded.run(story)
  assert.is(recorded.trace.digest(), plain.trace.digest())
  const { lives, connections, batches } = recorder.recording()
  assert.equal(
    lives.map(({ peer, what }) => `${peer} ${what}`),
    ['a started', 'b started', 'b paused', 'b resumed', 'b killed'],
  )
  assert.ok(connections.length > 0)
  for (const [, , , closedAt] of connections) assert.ok(closedAt !== undefined, 'the kill closed the connection')
  assert.equal(
    batches.flatMap(copiesOf).map(({ from, to, fate }) => [from, to, fate]),
    [[0, 1, 'pushed']],
  )
})

test('a full log keeps the slowest batch and a sample of the whole run, and counts the others', () => {
  let now = 0
  const log = new BatchLog({ now: () => now, elapsed: () => now }, 5_000)
  const tracer = log.tracerOf(1)
  for (let seq = 1; seq <= 2_000; seq++) {
    const head = { feed: 'f', author: 'a', fields: { topic: 't', seq, firstIndex: seq, count: 1, time: now } }
    tracer.published({ head })
    now += seq === 778 ? 500 : 5
    tracer.received(head, 'a')
    tracer.arrived({ head }, 'a', now, 'pushed')
    tracer.received(head, 'c')
  }
  const batches = log.batches(
    new Map([
      ['a', 0],
      ['c', 2],
    ]),
  )
  assert.ok(batches.length < 100, `${batches.length} batches`)
  assert.is(batches.length + log.leftOut, 2_000)
  assert.is(new Set(batches.map(({ firstIndex }) => Math.ceil(firstIndex / 200))).size, 10)
  assert.equal(copiesOf(batches.find(({ firstIndex }) => firstIndex === 778)), [
    { to: 1, from: 0, afterMs: 500, fate: 'pushed' },
    { to: 1, from: 2, afterMs: 500, fate: 'wasted' },
  ])
})

test('samples of connections become spans', () => {
  const log = new ConnectionLog()
  log.sample([['a', 'b']], 1)
  log.sample([['a', 'b']], 2)
  log.sample([['b', 'a']], 3)
  assert.equal(log.spans(['a', 'b']), [
    [0, 1, 1, 3],
    [1, 0, 3],
  ])
})

test('a record after a kill knows whom the dead peer used to feed', () => {
  const recording = madeRecording(50)
  const [before, after] = journeysOf(recording)
  const fed = copiesOf(before.batch).filter(({ from, fate }) => from === 1 && fate !== 'wasted')
  assert.equal(before.absences, [])
  assert.ok(fed.length > 0)
  assert.equal(
    after.absences.map(({ peer, why, fed }) => [peer, why, fed.toSorted()]),
    [['p1', 'killed', fed.map(({ to }) => `p${to}`).sort()]],
  )
})

test('the report of a virtual day of 1,000 peers stays small', () => {
  const { length } = recordingHtml({ ...madeRecording(1_000), endMs: 86_400_000 }, { seed: 1, violations: [] })
  assert.ok(length < 1_000_000, `${length} characters`)
})

test.run()
