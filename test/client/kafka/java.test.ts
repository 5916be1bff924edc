/** Programs use three peers with the Java client and with Spring. */
import * as assert from 'uvu/assert'
import { suite } from '../../helper/suite.ts'
import { clusterOf } from './cluster.ts'
import { testWithJava } from './java.ts'
import { place, run } from './program.ts'

const test = suite('client')

/** `revoked`: how many of its six partitions a member gives up when a second member joins. */
const groups = [
  { part: test, kind: 'classic', type: 'Classic', revoked: 6 },
  { part: test.release, kind: 'cooperative', type: 'Classic', revoked: 3 },
  { part: test, kind: 'consumer', type: 'Consumer', revoked: 3 },
]

for (const { part, kind, type, revoked } of groups)
  testWithJava(part, `the Java client uses a ${kind} group, static members and transactions`, async (tools, java) => {
    const { bootstrap } = await clusterOf(tools)
    assert.equal(await run(tools, java(place('java/Flow.java'), bootstrap, kind)), [
      `revoked for a second member: ${revoked}`,
      'consumed: 150 + 150, distinct: 300',
      `described: ${type} with 2 members`,
      'after the first member left: 6',
      "revoked for a static member's restart: 0",
      'the old producer is fenced',
      'read_committed: first second last',
      'read_uncommitted: first aborted second fenced last',
      'offsets in transactions: 2',
    ])
  })

testWithJava(test.release, 'a group changes its protocol, and loses no record', async (tools, java) => {
  const { bootstrap } = await clusterOf(tools)
  const types = 'Classic Consumer Consumer Consumer Consumer Consumer Classic'
  assert.equal(await run(tools, java(place('java/Rolling.java'), bootstrap)), [
    `RangeAssignor: ${types}`,
    `CooperativeStickyAssignor: ${types}`,
  ])
})

testWithJava(test, 'Spring Kafka rolls back a failed listener and writes a dead letter', async (tools, java) => {
  const { bootstrap } = await clusterOf(tools)
  assert.equal(await run(tools, java(place('java/Spring.java'), bootstrap)), ['shipped: tea milk', 'dead: poison'])
})

test.run()
