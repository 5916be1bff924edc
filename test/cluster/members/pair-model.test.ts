/**
 * Explores every execution of a pair within small bounds: confirmations, kills, orderly stops, restarts and meetings,
 * with every step delayed at will. The rules are those of docs/internals/claims.md, "Pairs". A lone member recovers the
 * logs from its own replicas, so it must have every confirmed record.
 */
import * as assert from 'uvu/assert'
import { suite } from '../../helper/suite.ts'

const test = suite('pair model')
const [runsMax, recordsMax] = [3, 2]

/** `has` is a bit for each record. `met` and `down` are runs of the partner. `right` is on disk. */
const member = { run: 1, phase: 'up', right: false, has: 0, sync: 'done', met: 1, down: 0, wanted: 0 }

function* stepsOf({ peers, count }, me, broken) {
  const [own, other] = [peers[me], peers[1 - me]]
  const step = (name, mine, its = {}, records = count) => {
    const next = [
      { ...own, ...mine },
      { ...other, ...its },
    ]
    return [`${me}: ${name}`, { peers: me === 0 ? next : next.reverse(), count: records }]
  }
  if (own.phase === 'down') {
    const sync = own.right || broken === 'a start remembers the sync' ? 'done' : 'none'
    const met = broken === 'a start remembers the sync' ? own.met : 0
    if (own.run < runsMax) yield step('starts', { run: own.run + 1, phase: 'up', sync, met, down: 0 })
    return
  }
  yield step('ends', { phase: 'down' })
  const isOtherRunning = other.phase !== 'down'
  const record = 1 << count
  if (count < recordsMax && own.right) yield step('confirms alone', { has: own.has | record }, {}, count + 1)
  if (count < recordsMax && isOtherRunning)
    yield step('confirms with both', { has: own.has | record }, { has: other.has | record }, count + 1)
  if (own.met > 0 && (other.run > own.met || !isOtherRunning || broken === 'silence counts'))
    yield step('sees a free lock', { down: own.met })
  if (own.phase === 'up') yield step('begins to stop', { phase: 'stopping' })
  if (own.phase === 'stopping' && !own.right && isOtherRunning && other.met === own.run)
    yield step('surrenders', {}, { down: own.run })
  const mayTake = own.phase === 'up' || broken === 'a stopping member takes the right'
  if (mayTake && !own.right && own.sync === 'done' && own.met > 0 && own.down === own.met)
    yield step('takes the right', { right: true })
  if (own.sync === 'none' && isOtherRunning) {
    const right = broken === 'a meeting keeps the right' && other.right
    yield step('meets', { sync: 'fetching', met: other.run, wanted: other.has }, { right, met: own.run })
  }
  if (own.sync === 'fetching' && (isOtherRunning || broken === 'a meeting counts as a sync'))
    yield step('has fetched', { sync: 'done', has: isOtherRunning ? own.has | own.wanted : own.has, wanted: 0 })
}

function violationOf({ peers, count }) {
  if (peers.every(({ right }) => right)) return 'both members have the right'
  if (peers.some(({ right, has }) => right && has !== (1 << count) - 1)) return 'a lone member lacks a confirmed record'
}

function explore(broken) {
  const first = { peers: [member, member], count: 0 }
  const seen = new Map([[JSON.stringify(first), { state: first, path: '' }]])
  for (const { state, path } of seen.values()) {
    if (violationOf(state)) return { violation: `${violationOf(state)}:${path}` }
    for (const [name, next] of [0, 1].flatMap((me) => [...stepsOf(state, me, broken)])) {
      const key = JSON.stringify(next)
      if (!seen.has(key)) seen.set(key, { state: next, path: `${path} ${name},` })
    }
  }
  return { states: seen.size }
}

test('at most one member has the right, and that member has every confirmed record', () => {
  const { violation, states } = explore()
  assert.is(violation, undefined)
  assert.ok(states > 10_000, `${states}`)
})

for (const mistake of [
  'a start remembers the sync',
  'silence counts',
  'a stopping member takes the right',
  'a meeting keeps the right',
  'a meeting counts as a sync',
])
  test(`the model finds the mistake that ${mistake}`, () => assert.ok(explore(mistake).violation))

test.run()
