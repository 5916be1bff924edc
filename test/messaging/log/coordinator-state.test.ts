/** The coordinator's state machines, without a log. */
import * as assert from 'uvu/assert'
import { limits } from '../../../node/base/limits.ts'
import { CoordinatorState } from '../../../node/messaging/coordinator/state.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('coordinator state')
const group = '%2F/g'

/** `records` is the journal. A new state on the same records is the next coordinator. */
function stateOn(records = new Map(), clock = { now: () => 0 }) {
  const write = (...changes) => {
    for (const [key, value] of changes) {
      records.delete(key)
      if (value !== undefined) records.set(key, structuredClone(value))
    }
  }
  const version = {}
  let producers = 0
  const parts = {
    clock,
    steady: clock,
    newProducer: () => producers++,
    logsOf: () => new Map([['log', 6]]),
    logsVersion: () => version,
    hasLog: () => true,
  }
  return new CoordinatorState(parts, { write }, new Map(records))
}

const refusalOf = async (act) => {
  try {
    await act()
  } catch (error) {
    return error.refusal ?? Promise.reject(error)
  }
}

test('at the limit, a new transactional id replaces the idle id that was used least recently', async ({ use }) => {
  const before = limits.coordinatorTransactionsMax
  limits.coordinatorTransactionsMax = 3
  use(() => void Object.assign(limits, { coordinatorTransactionsMax: before }))
  const records = new Map()
  let state = stateOn(records)
  const start = (id) => state.startProducer({ id, timeoutMs: 1_000, producer: -1, epoch: -1 })
  const open = async (id) => state.addPartitions({ id, ...(await start(id)), partitions: [], adds: true })
  const ids = () => state.transactions({ prefix: '' }).transactions.map(({ id }) => id)
  await open('open')
  for (const id of ['a', 'b', 'a']) await start(id)
  assert.equal(ids(), ['open', 'b', 'a'])
  state = stateOn(records)
  await start('c')
  assert.equal(ids(), ['open', 'a', 'c'])
  for (const id of ['d', 'e']) await open(id)
  assert.is(await refusalOf(() => start('f')), 'full')
})

test('the offsets of an empty group and an idle transactional id stay for seven days', async () => {
  const keptAfter = async (ms) => {
    let now = 0
    const state = stateOn(new Map(), { now: () => now })
    state.commit({ group, member: { id: '', generation: -1 }, offsets: [{ partition: 'log.0', offset: 1 }] })
    await state.startProducer({ id: 'p', timeoutMs: 1_000, producer: -1, epoch: -1 })
    now = ms
    state.tick()
    return [
      state.offsets({ group, partitions: null }).offsets.length,
      state.transactions({ prefix: '' }).transactions.length,
    ]
  }
  const weekMs = 7 * 86_400_000
  assert.equal(await keptAfter(weekMs - 1), [1, 1])
  assert.equal(await keptAfter(weekMs + 1), [0, 0])
})

/** Acts as a client does, one step at a time. `owned` has the partitions that it reads. */
function memberOf(id, protocol) {
  const info = { group, id, instance: null, client: '', host: '', peer: '', rebalanceMs: 1_000, names: ['t'] }
  const member = { id, protocol, owned: [], generation: 0, isWaiting: false, mustJoin: true, step }
  const ref = () => ({ ...info, generation: member.generation })
  async function rejoin(state) {
    if (protocol === 'eager') member.owned = []
    const terms = {
      sessionMs: 9_000,
      protocolType: 'consumer',
      protocols: [{ name: 'p', metadata: member.owned.join() }],
      logs: ['log'],
    }
    const joined = await state.join({
      ...info,
      ...terms,
      id: member.generation ? id : '',
      newId: id,
      owned: member.owned,
    })
    member.generation = joined.generation
    // The leader gives all partitions to the first member. The others release theirs in this round.
    const taken = (key) => joined.members.some((each, at) => at > 0 && all.get(each.id).owned.includes(key))
    const keys = [0, 1, 2, 3, 4, 5].map((at) => `log.${at}`).filter((key) => !taken(key))
    const shares = joined.members
      .slice(0, 1)
      .map((each) => ({ id: each.id, partitions: keys, assignment: keys.join() }))
    const synced = await state.sync({ ...ref(), protocolType: null, protocol: null, shares })
    const partitions = synced.partitions ?? synced.assignment.split(',').filter(Boolean)
    member.mustJoin = member.owned.some((key) => !partitions.includes(key))
    member.owned = partitions
  }
  async function step(state) {
    if (protocol === 'consumer') {
      const answer = state.beat({ ...ref(), pattern: null, assignor: null, owned: member.owned })
      Object.assign(member, { generation: answer.generation, owned: answer.partitions ?? member.owned })
    } else if (member.mustJoin && !member.isWaiting) {
      member.isWaiting = true
      void refusalOf(() => rejoin(state)).then((refusal) => {
        member.isWaiting = false
        if (refusal === 'unknown-member') member.generation = 0
      })
    } else if (!member.isWaiting) member.mustJoin = (await refusalOf(() => state.heartbeat(ref()))) !== undefined
    await new Promise(setImmediate)
  }
  return member
}
const all = new Map()

for (const classic of ['eager', 'cooperative'])
  test(`${classic} consumers change to the consumer protocol and back, and never share a partition`, async () => {
    const records = new Map()
    let state = stateOn(records)
    all.clear()
    const settle = async (type) => {
      for (let round = 0; round < 12; round++)
        for (const member of all.values()) {
          await member.step(state)
          const owned = [...all.values()].flatMap((each) => each.owned)
          assert.is(new Set(owned).size, owned.length)
          const shown = state.describe({ group })
          if (shown.state === 'Stable' && round > 0) assert.is(shown.type, type)
        }
      const described = state.describe({ group })
      assert.equal([described.type, described.state], [type, 'Stable'])
      assert.is([...all.values()].flatMap(({ owned }) => owned).length, 6)
      for (const { id, generation, owned } of all.values()) {
        state.commit({ group, member: { id, instance: null, generation }, offsets: [] })
        if (type === 'consumer') assert.is(owned.length, 2)
      }
      state = stateOn(records)
    }
    for (const id of ['a', 'b', 'c']) all.set(id, memberOf(id, classic))
    await settle('classic')
    for (const protocol of ['consumer', classic])
      for (const [at, old] of [...all.keys()].entries()) {
        state.leave({ group, id: old, instance: null })
        all.delete(old)
        all.set(`${old}+`, memberOf(`${old}+`, protocol))
        await settle(protocol === classic && at === 2 ? 'classic' : 'consumer')
      }
  })

test('a group with a custom assignment keeps the classic protocol', async () => {
  const state = stateOn()
  const info = { group, id: '', newId: 'a', instance: null, client: '', names: [], logs: [], protocolType: 'consumer' }
  const { generation } = await state.join({ ...info, protocols: [{ name: 'stream', metadata: '' }] })
  await state.sync({ ...info, id: 'a', generation, shares: [{ id: 'a', partitions: [], isCustom: true }] })
  assert.is(await refusalOf(() => state.beat({ ...info, id: 'b', generation: 0, assignor: null })), 'other-protocol')
  assert.is(state.describe({ group }).state, 'Stable')
})

test.run()
