import * as assert from 'uvu/assert'
import { limits } from '../../../node/base/limits.ts'
import type { Batch } from '../../../node/base/wire/head.ts'
import { GroupCommit } from '../../../node/storage/store/commit.ts'
import { handClock } from '../../helper/clock.ts'
import { suite } from '../../helper/suite.ts'
import { feed } from './fixture.ts'

const test = suite('store')

/** What was queued, whoever comes first: promises only, no timer. */
const settled = () => new Promise<void>((resolve) => setImmediate(resolve))

function committer() {
  const [first, second, third] = feed(1).many(3) as [Batch, Batch, Batch]
  const clock = handClock()
  const groups: number[] = []
  const write = async (batches: readonly Batch[]) => {
    groups.push(batches.length)
  }
  return { first, second, third, clock, groups, commit: new GroupCommit({ write, onFailed: () => {} }, clock) }
}

test('what nobody waits for is written with what somebody does wait for, or alone after a while', async () => {
  const { first, second, third, clock, groups, commit } = committer()
  const written = [commit.add([first], { isPatient: true }), commit.add([second], { isPatient: true })]
  clock.pass(limits.commitLingerMs - 1)
  await settled()
  assert.equal(groups, [])
  written.push(commit.add([third]))
  await Promise.all(written)
  assert.equal(groups, [3])
  const alone = commit.add([first], { isPatient: true })
  await settled()
  clock.pass(limits.commitLingerMs)
  await alone
  assert.equal(groups, [3, 1])
  assert.is(clock.timers, 0)
})

test('what nobody waited for is written as soon as somebody does, whatever is being written then', async () => {
  const { first, second, third, groups, commit } = committer()
  const lingering = commit.add([first], { isPatient: true })
  await settled()
  commit.flush()
  await lingering
  const written = [commit.add([first])]
  await null
  written.push(commit.add([second], { isPatient: true }))
  commit.flush()
  await Promise.all(written)
  void commit.add([third], { isPatient: true })
  await commit.idle()
  assert.equal(groups, [1, 1, 1, 1])
})

test('what is added in the very moment in which nothing is left to write is written as well', async () => {
  const [a, b] = feed(1).many(2) as [Batch, Batch]
  for (let turns = 0; turns < 20; turns++) {
    let written = 0
    const commit = new GroupCommit(
      {
        write: async (batches) => {
          written += batches.length
        },
        onFailed: () => {},
      },
      handClock(),
    )
    void commit.add([a])
    for (let turn = 0; turn < turns; turn++) await null
    void commit.add([b])
    await settled()
    assert.is(written, 2, `after ${turns} turns`)
    assert.is(commit.isBusy, false)
  }
})

test.run()
