import fc from 'fast-check'
import * as assert from 'uvu/assert'
import { limits } from '../../../node/base/limits.ts'
import type { PeerId } from '../../../node/base/types.ts'
import { Leases, type SlotTerm } from '../../../node/messaging/group/membership/leases.ts'
import { Liveness } from '../../../node/messaging/group/membership/liveness.ts'
import { type Beat, Roster } from '../../../node/messaging/group/membership/roster.ts'
import { random } from '../../helper/random.ts'
import { suite } from '../../helper/suite.ts'
import { RosterSimulation, type SimulatedMember, settings } from './roster-simulation.ts'

const test = suite('group')
const slots = Array.from({ length: 64 }, (_, slot) => slot)

const shares = (simulation: RosterSimulation) =>
  simulation.members.map(
    ({ roster }) => slots.filter((slot) => roster.termOf(slot, simulation.now) !== undefined).length,
  )

function oneEach(simulation: RosterSimulation): void {
  for (const slot of slots) {
    const holders = simulation.deliverers(slot)
    assert.is(holders.length, 1, `slot ${slot} is held by ${holders.map(({ id }) => id)}`)
  }
}

/** Returns a check that no two members ever hold a slot under the same term. */
function oneTerm(simulation: RosterSimulation): () => void {
  const had = new Map<string, string>()
  return () => {
    for (const { id, roster } of simulation.members)
      for (const slot of slots) {
        const term = roster.termOf(slot, simulation.now)
        if (term === undefined) continue
        const other = had.get(`${slot}/${term}`) ?? id
        assert.is(other, id, `slot ${slot} under term ${term} is held by ${other} and ${id}`)
        had.set(`${slot}/${term}`, id)
      }
  }
}

/** `a` has records of each slot when `b` comes, which should get half of them. */
function busyBesideNewcomer(): RosterSimulation {
  const simulation = new RosterSimulation({})
  simulation.add('a')
  simulation.pass(5_000)
  simulation.busy = (id) => id === 'a'
  simulation.add('b')
  return simulation
}

/** Makes the next beat and marks it as written. */
function tickOf(roster: Roster, now: number, isBehind = false): Beat {
  const { beat } = roster.tick(now, () => false, [], isBehind)
  roster.onBeatWritten(beat.n, now)
  return beat
}

test('a member alone holds everything after two beats', () => {
  const simulation = new RosterSimulation({})
  const a = simulation.add('a')
  simulation.pass(1_400)
  assert.is(a.roster.termOf(7, simulation.now), undefined)
  simulation.pass(300)
  assert.is(a.roster.termOf(7, simulation.now), 1)
})

test('a resting member that left during a partition does not come back with the pulses of its peer', () => {
  const roster = new Roster({ me: 'a', run: 0, settings, pulses: { ageMs: () => 0, sentAgeMs: 0 } })
  const beat = { run: 0, held: [], claims: [] }
  roster.onBeat('b', { ...beat, n: 2, leaving: false, rests: 7 }, 0)
  roster.onBeat('b', { ...beat, n: 1, leaving: false }, 90_000, true)
  assert.equal(roster.active(90_000), ['b'], 'an earlier heartbeat changes nothing')
  roster.onBeat('b', { ...beat, n: 3, leaving: true }, 90_000, true)
  assert.equal(roster.active(90_000), [])
})

test('members that ask who knows their claims have their slots at once', () => {
  const simulation = new RosterSimulation({})
  simulation.asks = true
  for (const id of ['a', 'b', 'c']) simulation.add(id, true)
  simulation.pass(1_000)
  oneEach(simulation)
  assert.ok(Math.max(...shares(simulation)) - Math.min(...shares(simulation)) <= 1)
})

test('a newcomer gets its share without waiting for two beats of each member', () => {
  const simulation = new RosterSimulation({})
  simulation.asks = true
  simulation.add('a')
  simulation.pass(5_300)
  simulation.add('b', true)
  simulation.pass(1_000, () => {
    for (const slot of slots) assert.ok(simulation.deliverers(slot).length <= 1)
  })
  assert.equal(shares(simulation), [32, 32])
})

test('members that start together get equal shares, and a newcomer gets its share by hand-over', () => {
  const simulation = new RosterSimulation({})
  for (const id of ['a', 'b', 'c']) simulation.add(id)
  simulation.pass(10_000)
  oneEach(simulation)
  assert.equal(shares(simulation).sort(), [21, 21, 22])
  simulation.add('d')
  simulation.pass(8_000, () => {
    for (const slot of slots) assert.ok(simulation.deliverers(slot).length <= 1)
  })
  assert.equal(shares(simulation), [16, 16, 16, 16])
})

test('a member with more consumers gets more slots', () => {
  const simulation = new RosterSimulation({})
  const [a] = ['a', 'b', 'c'].map((id) => simulation.add(id))
  simulation.pass(10_000)
  a?.roster.setConsumers(2)
  simulation.pass(8_000, () => {
    for (const slot of slots) assert.ok(simulation.deliverers(slot).length <= 1)
  })
  oneEach(simulation)
  assert.equal(shares(simulation), [32, 16, 16])
  a?.roster.setConsumers(1)
  simulation.pass(8_000)
  oneEach(simulation)
  assert.equal(shares(simulation).sort(), [21, 21, 22])
})

test('linked members that start together each claim only their share, so that no slot needs a second claim', () => {
  for (const ids of ['abcd', 'efgh', 'ijklm']) {
    const simulation = new RosterSimulation({})
    for (const id of ids) simulation.add(id, true)
    simulation.pass(2_000)
    oneEach(simulation)
    assert.ok(Math.max(...shares(simulation)) - Math.min(...shares(simulation)) <= 1)
  }
})

test('if one of them hears another too late, the slots that it claimed in its place are claimed again at once', () => {
  for (const ids of ['abcd', 'dcba', 'efgh', 'ijklm', 'mlkji'])
    for (const from of ids)
      for (const to of ids) {
        const simulation = new RosterSimulation({})
        for (const id of ids) simulation.add(id, true)
        simulation.lag = (one, other) => (one === from && other === to ? 250 : 0)
        simulation.pass(2_200)
        oneEach(simulation)
        assert.ok(Math.max(...shares(simulation)) - Math.min(...shares(simulation)) <= 1)
      }
})

test('a member claims slots at once that were handed over to it', () => {
  for (let phaseMs = 0; phaseMs < 1_000; phaseMs += 100) {
    const simulation = new RosterSimulation({})
    simulation.add('a')
    simulation.pass(5_000 + phaseMs)
    const b = simulation.add('b', true)
    const isHandedOver = () => slots.some((slot) => b.roster.termOf(slot, simulation.now) !== undefined)
    // It listens for up to three beats, the hand-over takes another, and the claim is due after one and a half.
    let ms = 0
    for (; !isHandedOver(); ms += 100) simulation.pass(100)
    assert.ok(ms <= 5_000, `after ${ms} ms, begun ${phaseMs} ms after a beat`)
  }
})

test('the slots of a silent member are taken over after a lease, and not before', () => {
  const simulation = new RosterSimulation({})
  const [, b] = [simulation.add('a'), simulation.add('b')] as const
  simulation.pass(10_000)
  const held = slots.filter((slot) => b.roster.termOf(slot, simulation.now) !== undefined)
  b.isPaused = true
  simulation.pass(4_000)
  assert.ok(held.every((slot) => simulation.deliverers(slot).length === 0))
  simulation.pass(5_000)
  oneEach(simulation)
})

test('a member that was paused longer than its lease delivers nothing when it wakes, and gets its share again', () => {
  const simulation = new RosterSimulation({})
  const [, b] = [simulation.add('a'), simulation.add('b')] as const
  simulation.pass(10_000)
  const [slot = 0] = slots.filter((each) => b.roster.termOf(each, simulation.now) !== undefined)
  b.isPaused = true
  simulation.pass(5_100)
  // Nobody has taken the slot yet, and the member does not know that it was paused.
  assert.is(b.roster.termOf(slot, simulation.now), undefined)
  assert.is(b.roster.ackTermOf(slot, simulation.now), undefined)
  simulation.pass(10_000)
  b.isPaused = false
  simulation.pass(15_000, () => assert.ok(simulation.deliverers(slot).length <= 1))
  oneEach(simulation)
  assert.equal(shares(simulation), [32, 32])
})

test('a member without links keeps its slots over a pause of seconds, not of minutes; a linked one loses them', () => {
  const all = slots.map((slot): SlotTerm => [slot, 1])
  for (const [before, meanwhile, ms, held] of [
    [false, false, 10_000, all],
    [true, true, 10_000, []],
    [false, true, 10_000, []],
    [false, false, limits.groupAloneMs + 1_000, []],
  ] as const) {
    let now = 1_000_000
    let isLinked: boolean = before
    const roster = new Roster({ me: 'a' as PeerId, run: now, settings, isLinked: () => isLinked })
    roster.enter(now)
    for (const end = now + 3_000; now < end; now += 1_000) tickOf(roster, now)
    assert.is(roster.termOf(7, now), 1)
    isLinked = meanwhile
    now += ms
    assert.is(roster.ackTermOf(7, now), held.length > 0 ? 1 : undefined)
    assert.equal(tickOf(roster, now).held, held)
  }
})

test('a member with a full disk takes no slots from others, and gets its share again when there is room', () => {
  // Just after one of its beats, and just before.
  for (const phase of [200, 700]) {
    const simulation = new RosterSimulation({})
    const others = [simulation.add('a'), simulation.add('b')]
    simulation.pass(800)
    simulation.add('c')
    simulation.pass(10_000 + phase)
    simulation.isFull = (id) => id === 'c'
    for (const { effects } of others) effects.length = 0
    simulation.pass(12_000)
    const lost = others.flatMap(({ effects }) =>
      effects.filter((effect) => effect.type === 'lost' && effect.to === 'c'),
    )
    assert.equal(lost, [])
    oneEach(simulation)
    simulation.isFull = () => false
    simulation.pass(12_000)
    oneEach(simulation)
    assert.equal(shares(simulation).sort(), [21, 21, 22])
  }
})

test('a slot is handed over once consumers have settled its records', () => {
  const simulation = busyBesideNewcomer()
  simulation.pass(5_000)
  assert.equal(shares(simulation), [32, 0], 'a delivers nothing new of what it is to give')
  const [a] = simulation.members
  assert.ok(slots.every((slot) => a?.roster.ackTermOf(slot, simulation.now) === 1))
  simulation.busy = () => false
  simulation.pass(5_000)
  assert.equal(shares(simulation), [32, 32])
})

test('a slow record does not hold up the others of its slot, which is handed over when it is settled', () => {
  const simulation = busyBesideNewcomer()
  simulation.pass(8_000)
  assert.equal(shares(simulation), [64, 0], 'a goes on')
  let waits = 0
  const [a] = simulation.members
  simulation.pass(60_000, () => {
    if (shares(simulation)[0] === 32) waits++
    assert.ok(
      slots.every((slot) => a?.roster.isHeld(slot)),
      'what comes meanwhile is read',
    )
  })
  assert.ok(waits > 0 && waits <= 600 / 4, 'and tries again now and then')
  simulation.busy = () => false
  simulation.pass(20_000)
  assert.equal(shares(simulation), [32, 32])
})

test('slots of a member that died while it was leaving are taken over as soon as the lease is over', () => {
  const simulation = new RosterSimulation({})
  const [a] = ['a', 'b', 'c'].map((id) => simulation.add(id)) as [SimulatedMember]
  simulation.pass(15_000)
  simulation.busy = (id) => id === a.id
  a.roster.leave()
  simulation.pass(1_000)
  simulation.remove(a)
  simulation.pass(5_300)
  oneEach(simulation)
})

test('the slots of a dead member are taken over as soon as the lease is over, without waiting for a claim', () => {
  const simulation = new RosterSimulation({})
  for (const id of ['a', 'b', 'c']) simulation.add(id)
  simulation.pass(15_000)
  const [a, ...others] = simulation.members as [SimulatedMember, ...SimulatedMember[]]
  const held = slots.filter((slot) => a.roster.termOf(slot, simulation.now) !== undefined)
  simulation.remove(a)
  simulation.pass(4_000)
  assert.ok(
    held.every((slot) => simulation.deliverers(slot).length === 0),
    'it may be alive',
  )
  simulation.pass(1_300)
  for (const slot of held) assert.is(simulation.deliverers(slot).length, 1)

  // A member that is only late loses nothing.
  const [b] = others
  simulation.lag = (from) => (from === b?.id ? 3_500 : 0)
  simulation.pass(30_000, () => {
    for (const slot of held) assert.is(simulation.deliverers(slot).length, 1)
  })
})

test('a member that hears the last beat of a dead one late takes over no later than others', () => {
  const simulation = new RosterSimulation({})
  for (const id of ['a', 'b', 'c', 'd']) simulation.add(id)
  simulation.pass(15_000)
  const [a] = simulation.members as [SimulatedMember]
  const held = slots.filter((slot) => a.roster.termOf(slot, simulation.now) !== undefined)
  simulation.lag = (from, to) => (from === 'a' && to === 'd' ? 3_000 : 0)
  simulation.pass(10_000)
  simulation.remove(a)
  simulation.pass(5_500)
  for (const slot of held) assert.is(simulation.deliverers(slot).length, 1)
})

test('a newcomer counts a member that died before as live for one beat at most', () => {
  const simulation = new RosterSimulation({})
  for (const id of ['a', 'b', 'c']) simulation.add(id)
  simulation.pass(15_000)
  const [a] = simulation.members as [SimulatedMember]
  simulation.remove(a)
  simulation.pass(20_000)
  const d = simulation.add('d')
  simulation.pass(1_500)
  assert.equal(d.roster.active(simulation.now), ['b', 'c', 'd'])
})

test('slots of dead members are taken over within a lease and a claim while members die and come all the time', () => {
  for (let seed = 1; seed <= 5; seed++) {
    const draw = random(seed)
    const simulation = new RosterSimulation({}, () => 10 + draw() * 90)
    for (let number = 0; number < 8; number++) simulation.add(`m${number}`)
    simulation.pass(15_000)
    /** Slots whose holder or claimant died, and when. */
    const open = new Map<number, number>()
    const taken: number[] = []
    /** Members that took over a slot, and when. They must keep it while they hand out what the dead member had. */
    const heirs = new Map<number, { heir: SimulatedMember; at: number }>()
    const look = () => {
      for (const [slot, { heir, at }] of heirs) {
        if (simulation.now - at > 2_500 || !simulation.members.includes(heir)) heirs.delete(slot)
        else assert.ok(simulation.deliverers(slot).includes(heir), `seed ${seed}: slot ${slot} did not stay`)
      }
      for (const [slot, since] of open) {
        const [heir] = simulation.deliverers(slot)
        if (heir === undefined) continue
        open.delete(slot)
        taken.push(simulation.now - since)
        heirs.set(slot, { heir, at: simulation.now })
      }
    }
    for (let number = 8; number < 28; number++) {
      const { members } = simulation
      const [{ id, roster }] = members.splice(Math.floor(draw() * members.length), 1) as [SimulatedMember]
      for (const slot of slots) {
        const held = roster.termOf(slot, simulation.now) !== undefined
        if (held || (open.has(slot) && roster.claimantOf(slot) === id)) open.set(slot, simulation.now)
      }
      simulation.pass(1_000, look)
      simulation.add(`m${number}`)
      simulation.pass(2_000, look)
    }
    simulation.pass(10_000, look)
    const most = Math.max(...taken)
    assert.is(open.size, 0)
    assert.ok(most <= 5_000 + 1_500 + 500, `seed ${seed}: a slot was taken after ${most} ms`)
  }
})

test('members that start together share the free slots without hand-over, even if one of them may claim first', () => {
  const simulation = new RosterSimulation({})
  simulation.strangers = (id) => (id === 'b' ? [] : ['x' as PeerId])
  const all = ['a', 'c', 'd'].map((id) => simulation.add(id))
  simulation.pass(300)
  // It has heard all others, which wait for one more beat.
  all.push(simulation.add('b'))
  simulation.pass(1_500)
  simulation.strangers = () => []
  simulation.pass(10_000)
  oneEach(simulation)
  for (const { effects } of all) assert.not(effects.some(({ type }) => type === 'lost'))
})

test('members that start at the same moment without knowing each other share the slots that all of them claim', () => {
  const simulation = new RosterSimulation({}, () => 50)
  const all = ['a', 'b', 'c', 'd'].map((id) => simulation.add(id))
  simulation.pass(2_000)
  const granted = simulation.members.map(({ effects }) => effects.filter(({ type }) => type === 'granted').length)
  for (const count of granted) assert.ok(count > 8, String(granted))
  simulation.pass(2_600)
  oneEach(simulation)
  for (const { effects } of all) assert.not(effects.some(({ type }) => type === 'lost'))
})

test('a free slot does not wait for long for a newcomer that claims nothing', () => {
  const simulation = new RosterSimulation({})
  simulation.add('a')
  simulation.add('b')
  simulation.strangers = (id) => (id === 'b' ? ['x' as PeerId] : [])
  simulation.pass(5_000)
  for (const slot of slots) assert.is(simulation.deliverers(slot)[0]?.id, 'a')
})

test('a newcomer takes nothing while strangers are linked and for a beat after, for a lease at most', () => {
  const simulation = new RosterSimulation({})
  simulation.strangers = () => ['b' as PeerId]
  simulation.add('a')
  simulation.pass(3_000)
  assert.equal(shares(simulation), [0])
  simulation.strangers = () => []
  simulation.pass(900)
  assert.equal(shares(simulation), [0], 'what they told is on its way')
  simulation.pass(2_500)
  assert.equal(shares(simulation), [64])

  simulation.strangers = () => ['c' as PeerId]
  simulation.pass(20_000)
  assert.equal(shares(simulation), [64], 'what it has it keeps')
  simulation.add('b')
  simulation.pass(4_900)
  assert.equal(shares(simulation), [64, 0])
  simulation.pass(15_000)
  assert.equal(shares(simulation), [32, 32])
})

test('a member that still reads a long history does not claim slots that were free in it', () => {
  const [me, a] = ['c' as PeerId, 'a' as PeerId]
  let now = 1_000_000
  const roster = new Roster({ me, run: now, settings })
  const said = (n: number, held: Beat['held']): Beat => ({ run: 1, n, leaving: false, held, claims: [] })
  const tick = (isBehind: boolean) => tickOf(roster, now, isBehind)
  roster.enter(now)
  // Read from the disk one after the other, with as much time between them as between new beats.
  for (let n = 2; n < 8; n++) {
    now += 1_000
    roster.onBeat(a, said(n, []), now, false, true)
    const { claims, listening } = tick(true)
    assert.equal([claims.length, listening], [0, true])
  }
  const all = slots.map((slot): [number, number] => [slot, 3])
  for (let n = 8; n < 10; n++) {
    roster.onBeat(a, said(n, all), now)
    assert.equal(tick(false).claims, [])
    now += 1_000
  }
  assert.is(tick(false).listening, undefined, 'it has listened')
})

test('a member that is behind claims nothing, even if it hears nobody', () => {
  const me = 'c' as PeerId
  let now = 1_000_000
  const roster = new Roster({ me, run: now, settings })
  roster.enter(now)
  for (let i = 0; i < 10; i++) {
    now += 1_000
    assert.equal(tickOf(roster, now, true).claims, [])
  }
  let claims = 0
  for (const end = now + settings.leaseMs; now < end; ) {
    assert.is(claims, 0)
    now += 1_000
    claims = tickOf(roster, now).claims.length
  }
  assert.is(claims, 64)
})

test('a member that was paused during its first claim listens before it claims again', () => {
  let now = 1_000_000
  const roster = new Roster({ me: 'c' as PeerId, run: now, settings })
  roster.enter(now)
  const tick = () => tickOf(roster, now)
  assert.is(tick().claims.length, 64)
  now += 15_000
  for (const end = now + settings.leaseMs; now < end; now += 1_000) {
    const { claims, held } = tick()
    assert.equal([claims, held], [[], []])
  }
  assert.is(tick().claims.length, 64)
})

test('beats that a member reads after a pause may be old, and do not prove that their authors live', () => {
  const members = new Liveness(5_000, 1_000)
  const peer = 'a' as PeerId
  let now = 1_000_000
  const beat = (n: number) => members.onBeat(peer, { run: 1, n, leaving: false }, now)
  for (let n = 1; n <= 3; n++) {
    now += 1_000
    beat(n)
  }
  assert.ok(members.areAllConfirmed(now))
  now += 10_800
  members.excuseSilence(10_000, now)
  beat(4)
  assert.not.ok(members.areAllConfirmed(now), 'it had waited to be read')
  now += 1_000
  beat(5)
  assert.ok(members.areAllConfirmed(now))
})

test('a term of an earlier run of a member counts, even if a later run is heard first', () => {
  const now = 1_000_000
  const roster = new Roster({ me: 'c' as PeerId, run: now, settings })
  const beat = (run: number, held: SlotTerm[]): Beat => ({ run, n: run, leaving: false, held, claims: [] })
  roster.onBeat('a' as PeerId, beat(9_000, [[7, 2]]), now)
  roster.onBeat('a' as PeerId, beat(8_000, [[8, 4]]), now)
  assert.equal(roster.terms().slice(7, 9), [2, 4])
  assert.is(roster.holderOf(8), undefined)
  assert.is(roster.holderOf(7), 'a')
})

test('a lease ends half a beat earlier for its holder than for others, and is not renewed after that', () => {
  const simulation = new RosterSimulation({})
  const [a] = [simulation.add('a'), simulation.add('b')] as const
  simulation.pass(10_000)
  const [slot = 0] = slots.filter((each) => a.roster.termOf(each, simulation.now) !== undefined)
  a.isPaused = true
  const beganBy = simulation.now
  simulation.pass(settings.leaseMs - 1_000)
  const had = () => a.roster.ackTermOf(slot, simulation.now) !== undefined
  for (; had(); simulation.pass(50)) assert.ok(simulation.now - beganBy <= settings.leaseMs - 500)
  a.isPaused = false
  simulation.pass(200)
  assert.not.ok(had(), 'a beat does not give it back')
  simulation.pass(15_000, () => assert.ok(simulation.deliverers(slot).length <= 1))
  oneEach(simulation)
})

test('a member that leaves hands over its slots at once, or with a quorum without waiting for a lease', () => {
  for (const [quorum, ms] of [
    [false, 200],
    [true, 3_200],
  ] as const) {
    const simulation = new RosterSimulation({ quorum })
    const [a] = [simulation.add('a'), simulation.add('b')] as const
    simulation.pass(10_000)
    const look = oneTerm(simulation)
    a.roster.leave()
    // Its next beat releases the slots.
    while (shares(simulation)[0] !== 0) simulation.pass(100, look)
    simulation.pass(ms, look)
    assert.equal(shares(simulation), [0, 64])
    simulation.pass(1_000, look)
    assert.ok(a.roster.hasLeft(simulation.now))
  }
})

test('a slot that was handed over to a member that is cut off belongs to the one that claimed it meanwhile', () => {
  for (const cutMs of [1_400, 2_500, 3_500]) {
    const simulation = new RosterSimulation({})
    const [a, b, c] = ['a', 'b', 'c'].map((id) => simulation.add(id)) as [
      SimulatedMember,
      SimulatedMember,
      SimulatedMember,
    ]
    simulation.pass(15_000)
    const look = oneTerm(simulation)
    simulation.side = (id) => (id === b.id ? 1 : 0)
    a.roster.leave()
    simulation.pass(cutMs, look)
    const held = slots.filter((slot) => c.roster.termOf(slot, simulation.now) !== undefined)
    simulation.busy = (id) => id === c.id
    simulation.heal()
    simulation.pass(3_000, look)
    for (const slot of held) assert.ok(c.roster.isHeld(slot), `slot ${slot} was taken after ${cutMs} ms`)
  }
})

test('a slot is taken over only from its holder, and only if no other member claims it', () => {
  const [a, b, c] = ['a', 'b', 'c'] as PeerId[] as [PeerId, PeerId, PeerId]
  const begin = () => {
    const leases = new Leases(a, 3, 1_000)
    leases.onBeat(b, { held: [[1, 4]], claims: [] })
    return leases
  }
  const gone = { held: [], claims: [] }
  const pass = (leases: Leases, by: PeerId, slot: number, term: number, to = a) =>
    leases.onBeat(by, { ...gone, passed: [[slot, term, to]] }, undefined, true)
  assert.equal(pass(begin(), b, 1, 4), [{ type: 'granted', slot: 1, term: 5 }])
  assert.equal(pass(begin(), b, 1, 4, c), [], 'it is for somebody else')
  assert.equal(pass(begin(), b, 2, 0), [], 'it never had that')
  assert.equal(pass(begin(), b, 1, 3), [], 'that was before')
  assert.equal(pass(begin(), c, 1, 4), [], 'another has it')
  const claimed = begin()
  claimed.onBeat(c, { held: [], claims: [[1, 5]] })
  assert.equal(pass(claimed, b, 1, 4), [], 'another claims it')
  const taken = begin()
  pass(taken, b, 1, 4)
  assert.equal(pass(taken, b, 1, 4), [], 'it is ours')
})

test('a slot that was handed over twice is taken only when both earlier holders are heard to have released it', () => {
  const [me, first, second] = ['a', 'b', 'c'] as [PeerId, PeerId, PeerId]
  const passedOn = { held: [], claims: [], passed: [[0, 2, me]] as [number, number, PeerId][] }
  const gone = { held: [], claims: [] }
  for (const isHeard of [false, true]) {
    const leases = new Leases(me, 1, 1_000)
    leases.onBeat(first, { held: [[0, 1]], claims: [] })
    if (isHeard) leases.onBeat(first, gone)
    const effects = leases.onBeat(second, passedOn, () => true, true)
    assert.equal(effects, isHeard ? [{ type: 'granted', slot: 0, term: 3 }] : [])
  }
  // The dead member sends no more beats.
  const leases = new Leases(me, 1, 1_000)
  leases.onBeat(first, { held: [[0, 1]], claims: [] })
  assert.is(leases.onBeat(second, passedOn, () => false, true).length, 1)
})

test('a term that a member could not publish is published when its heartbeats are written again', () => {
  const [me, other] = ['a', 'b'] as [PeerId, PeerId]
  const roster = new Roster({ me, run: 0, settings })
  const beatAt = (now: number, isWritten: boolean) => {
    const { beat } = roster.tick(now, () => false)
    if (isWritten) roster.onBeatWritten(beat.n, now)
    return beat
  }
  roster.enter(0)
  let now = 0
  for (let beat = beatAt(now, false); beat.claims.length === 0; now += 1_000) {
    roster.onBeatWritten(beat.n, now)
    beat = beatAt(now + 1_000, false)
  }
  roster.leave()
  for (let failed = 0; failed < 3; failed++) beatAt(++now, false)
  const leases = new Leases(other, 64, 1_000)
  leases.onBeat(me, beatAt(++now, true))
  assert.equal(leases.terms(), roster.terms())
  assert.ok(roster.terms().every((term) => term > 0))
  assert.is(beatAt(++now, true).passed, undefined)
})

test('of two holders with the same term, the survivor counts even if it has the lower rank', () => {
  const [me, b, c] = ['a', 'b', 'c'] as [PeerId, PeerId, PeerId]
  const leases = new Leases(me, 64, 1_000)
  const state = { held: [[0, 2]] as SlotTerm[], claims: [] }
  for (const peer of [b, c]) leases.onBeat(peer, state, () => true)
  const loser = leases.holderOf(0) === b ? c : b
  leases.onBeat(loser, state, () => true)
  assert.is.not(leases.holderOf(0), loser)
  leases.onBeat(loser, state, (peer) => peer === loser)
  assert.is(leases.holderOf(0), loser)
})

test('a member announces a term that the holder of the slot has missed for a whole lease', () => {
  const [me, other] = ['a', 'b'] as [PeerId, PeerId]
  const roster = new Roster({ me, run: 0, settings })
  roster.onTerms([7])
  const passedAt = (now: number, term: number) => {
    roster.onBeat(other, { run: 0, n: now + 1, leaving: false, held: [[0, term]], claims: [] }, now)
    const { beat } = roster.tick(now, () => false)
    roster.onBeatWritten(beat.n, now)
    return beat.passed
  }
  for (let now = 0; now < settings.leaseMs; now += 1_000) assert.is(passedAt(now, 3), undefined)
  assert.is(roster.holderOf(0), undefined)
  assert.equal(passedAt(settings.leaseMs, 3), [[0, 7, me]])
  assert.is(passedAt(settings.leaseMs + 1_000, 8), undefined)
  assert.is(roster.holderOf(0), other)
})

test('no member gets a slot under a term that another one had for less than a beat', () => {
  const [a, b, c] = ['a', 'b', 'c'] as PeerId[] as [PeerId, PeerId, PeerId]
  for (const claims of [[], [[1, 5]]] as SlotTerm[][]) {
    const leases = new Leases(a, 3, 1_000)
    leases.onBeat(b, { held: [[1, 4]], claims: [] })
    leases.onBeat(b, { held: [], claims: [], passed: [[1, 4, c]] }, undefined, true)
    leases.onBeat('d' as PeerId, { held: [], claims })
    const effects = leases.onBeat(c, { held: [], claims: [], passed: [[1, 5, a]] }, undefined, true)
    assert.equal(effects, [{ type: 'granted', slot: 1, term: 6 }])
  }
})

test('no slot has two holders while beats are seconds late and members come and die', () => {
  for (const delayMs of [1_600, 3_000]) {
    const simulation = new RosterSimulation({}, () => delayMs)
    const look = () => {
      for (const slot of slots) {
        const holders = simulation.deliverers(slot).map(({ id }) => id)
        assert.ok(holders.length <= 1, `slot ${slot} is held by ${holders} with beats ${delayMs} ms late`)
      }
    }
    for (let number = 0; number < 8; number++) {
      simulation.add(`m${number}`, true)
      simulation.pass(700, look)
    }
    simulation.pass(15_000, look)
    for (let number = 8; number < 12; number++) {
      simulation.remove(simulation.members[number % 3] as SimulatedMember)
      simulation.pass(1_000, look)
      simulation.add(`m${number}`, true)
      simulation.pass(6_000, look)
    }
    simulation.pass(40_000, look)
    oneEach(simulation)
  }
})

test('a claim waits until all others have heard it, but not for older versions, and not for ever', () => {
  const [me, other] = ['a', 'b'] as [PeerId, PeerId]
  /** After how many ms it gets the free slots, if its beat `answered` is the first that the other acknowledges. */
  const grantedAfter = (answered: number | undefined) => {
    const began = 1_000_000
    const roster = new Roster({ me, run: began, settings })
    const hear = (now: number, n: number, heard?: Record<string, number>) =>
      roster.onBeat(other, { run: 1, n, leaving: false, held: [], claims: [], heard }, now)
    hear(began, 1)
    roster.enter(began)
    for (let ms = 0; ms <= 20_000; ms += 500) {
      const now = began + ms
      const beat = tickOf(roster, now)
      if (beat.held.length > 0) return ms
      hear(now, ms + 2, answered === undefined ? undefined : { [me]: beat.n - began >= answered ? beat.n : 0 })
    }
    return undefined
  }
  const atOnce = grantedAfter(undefined) ?? 0
  // Who answers is alive, so there is no need to listen for a lease.
  assert.is(grantedAfter(1), atOnce - settings.leaseMs + 1_000)
  assert.is(grantedAfter(16), 8_000)
  assert.is(grantedAfter(1_000), atOnce - 1_500 + 10_000)
})

test('a member that comes just after all others left listens for a beat and not for a lease', () => {
  let now = 1_000_000
  const roster = new Roster({ me: 'a' as PeerId, run: now, settings })
  const held = slots.map((slot): [number, number] => [slot, 1])
  roster.onBeat('b' as PeerId, { run: 1, n: 2, leaving: false, held, claims: [] }, now)
  roster.onBeat('b' as PeerId, { run: 1, n: 3, leaving: true, held: [], claims: [] }, now)
  roster.enter(now)
  assert.equal(roster.tick(now, () => false).beat.claims, [])
  now += 1_000
  assert.is(roster.tick(now, () => false).beat.claims.length, slots.length)
})

test('a leaving voter is removed once the live voters are a majority without it', () => {
  const simulation = new RosterSimulation({ quorum: true })
  const [a, b] = [simulation.add('a'), simulation.add('b'), simulation.add('c')] as const
  simulation.pass(20_000)
  simulation.remove(a)
  simulation.pass(4_000)
  b.roster.leave()
  simulation.add('d')
  simulation.pass(20_000)
  assert.equal(shares(simulation), [0, 32, 32])
  assert.ok(b.roster.hasLeft(simulation.now))
  // Once the dead voter is removed, one more may fall silent.
  simulation.pass(60_000)
  assert.equal(b.roster.voters?.peers, ['c', 'd'])
})

test('a member that has just fallen silent does not become a voter', () => {
  const simulation = new RosterSimulation({ quorum: true })
  const [a] = [simulation.add('a'), simulation.add('b'), simulation.add('d')] as const
  simulation.pass(20_000)
  simulation.remove(a)
  const c = simulation.add('c')
  // Until another member is the editor.
  simulation.pass(4_000)
  simulation.remove(c)
  simulation.pass(30_000)
  assert.equal(shares(simulation), [32, 32])
})

test('without a quorum both sides of a partition go on, and are one group again when it heals', () => {
  const simulation = new RosterSimulation({})
  for (const id of ['a', 'b', 'c']) simulation.add(id)
  simulation.pass(10_000)
  simulation.side = (id) => (id === 'c' ? 1 : 0)
  simulation.pass(12_000)
  for (const slot of slots) assert.is(simulation.deliverers(slot).length, 2)
  simulation.heal()
  simulation.pass(10_000)
  oneEach(simulation)
})

test('with a quorum the minority stops within a lease, and the majority goes on', () => {
  const simulation = new RosterSimulation({ quorum: true })
  for (const id of ['a', 'b', 'c', 'd', 'e', 'f']) simulation.add(id)
  simulation.pass(25_000)
  oneEach(simulation)
  assert.equal(
    simulation.members.map(({ roster }) => roster.voters?.peers.length),
    [6, 6, 6, 6, 6, 6],
  )
  simulation.side = (id) => (id === 'a' || id === 'b' ? 1 : 0)
  simulation.pass(30_000, () => {
    for (const slot of slots) assert.ok(simulation.deliverers(slot).length <= 1)
  })
  assert.equal(shares(simulation), [0, 0, 16, 16, 16, 16])
  simulation.heal()
  simulation.pass(15_000)
  oneEach(simulation)
})

test('with a quorum, a member that returns and hears the new holders late takes nothing from them', () => {
  const simulation = new RosterSimulation({ quorum: true })
  const [a, b] = ['a', 'b', 'c', 'd', 'e'].map((id) => simulation.add(id)) as [SimulatedMember, SimulatedMember]
  const look = oneTerm(simulation)
  simulation.pass(15_000, look)
  simulation.side = (id) => (id === b.id ? 1 : 0)
  simulation.pass(12_000, look)
  simulation.lag = (from, to) => (from === a.id && to === b.id ? 12_000 : 0)
  simulation.heal()
  simulation.pass(11_000, look)
  simulation.lag = () => 0
  simulation.pass(20_000, look)
  oneEach(simulation)
})

test('with a quorum, a voter reports one claim under each term, until that is dropped', () => {
  const [a, b, c] = ['a', 'b', 'c'] as [PeerId, PeerId, PeerId]
  const voter = new Leases(c, 1, 1_000, true)
  const claim = (term: number) => ({ held: [], claims: [[0, term]] as SlotTerm[] })
  voter.onBeat(b, claim(1))
  voter.onBeat(a, claim(1))
  assert.equal(voter.reportedSlots(), [[0, 1, b, false]])
  voter.onReportedSlots(a, [[0, 1, a, false]])
  assert.equal(voter.reportedSlots(), [[0, 1, b, false]])
  voter.onBeat(b, { held: [], claims: [] })
  voter.onBeat(a, claim(1))
  assert.equal(voter.reportedSlots(), [[0, 1, a, false]])
  voter.onBeat(b, claim(2))
  assert.equal(voter.reportedSlots(), [[0, 2, b, false]])
})

test('with a quorum, two members that hear each other only through a third never hold the same term', () => {
  const simulation = new RosterSimulation({ quorum: true })
  const [a, b, c] = ['a', 'b', 'c'].map((id) => simulation.add(id)) as [
    SimulatedMember,
    SimulatedMember,
    SimulatedMember,
  ]
  const look = oneTerm(simulation)
  simulation.pass(15_000, look)
  const apart = [a.id, b.id]
  simulation.lag = (from, to) => (apart.includes(from) && apart.includes(to) ? 1e9 : 0)
  for (const sleepMs of [12_000, 11_300, 12_700]) {
    c.isPaused = true
    simulation.pass(sleepMs, look)
    c.isPaused = false
    simulation.pass(12_000, look)
  }
  simulation.lag = () => 0
  simulation.pass(20_000, look)
  oneEach(simulation)
})

test('with a quorum, a member leaves a holder its slots that it does not hear, while others do', () => {
  const simulation = new RosterSimulation({ quorum: true })
  const [a, b] = ['a', 'b', 'c'].map((id) => simulation.add(id)) as [SimulatedMember, SimulatedMember, SimulatedMember]
  const look = oneTerm(simulation)
  simulation.pass(15_000, look)
  const own = slots.filter((slot) => simulation.deliverers(slot)[0] === a)
  simulation.lag = (from, to) => (from === a.id && to === b.id ? 1e9 : 0)
  simulation.pass(40_000, () => {
    look()
    for (const slot of own) assert.equal(simulation.deliverers(slot), [a])
  })
  simulation.lag = () => 0
  simulation.pass(20_000, look)
  oneEach(simulation)
})

test('with a quorum, a vote counts only if the claimant has read everything that the voter had read', () => {
  const simulation = new RosterSimulation({ quorum: true })
  const [a, b] = ['a', 'b', 'c'].map((id) => simulation.add(id)) as [SimulatedMember, SimulatedMember, SimulatedMember]
  simulation.pass(15_000)
  const own = slots.filter((slot) => simulation.deliverers(slot)[0] === a)
  // Its last acknowledgements reach one of the other two late.
  const diesAt = simulation.now + 3_000
  simulation.lag = (from, to) => (from === a.id && to === b.id ? 25_000 : 0)
  simulation.pass(3_000)
  simulation.remove(a)
  const lacksUntil = diesAt + 24_000
  simulation.pass(24_000, () => {
    for (const slot of own) assert.not(simulation.now < lacksUntil && simulation.deliverers(slot).includes(b))
  })
  simulation.pass(20_000)
  oneEach(simulation)
})

test('newcomers cannot turn a minority into a majority', () => {
  const simulation = new RosterSimulation({ quorum: true })
  for (const id of ['a', 'b', 'c', 'd', 'e']) simulation.add(id)
  simulation.pass(25_000)
  simulation.side = (id) => ('abxyzuvw'.includes(id) ? 1 : 0)
  for (const id of ['x', 'y', 'z', 'u', 'v', 'w']) simulation.add(id)
  simulation.pass(30_000)
  for (const slot of slots) {
    const [only, ...others] = simulation.deliverers(slot)
    assert.ok(only !== undefined && others.length === 0 && 'cde'.includes(only.id))
  }
})

test('two editors that change the list of voters apart from each other never both have a majority', () => {
  const simulation = new RosterSimulation({ quorum: true })
  for (const id of ['a', 'b', 'c', 'd']) simulation.add(id)
  const look = oneTerm(simulation)
  simulation.pass(15_000, look)
  // The editor is cut off and adds a voter before it knows that. The others elect a new editor, which adds one too.
  simulation.side = (id) => ('ax'.includes(id) ? 1 : 0)
  simulation.add('x')
  simulation.pass(1_500, look)
  simulation.add('y')
  simulation.pass(12_000, look)
  assert.ok(simulation.members.find(({ id }) => id === 'b')?.roster.voters?.peers.includes('y' as PeerId))
  // Three of the five voters of either list.
  simulation.side = (id) => ('acx'.includes(id) ? 1 : 0)
  simulation.pass(5_000, look)
  simulation.pass(25_000, () => {
    look()
    const entitled = simulation.members.filter(({ roster }) => roster.isLeaseValid(simulation.now)).map(({ id }) => id)
    assert.equal(entitled, ['b', 'd', 'y'])
  })
  simulation.heal()
  simulation.pass(15_000, look)
  oneEach(simulation)
})

test('crashed voters are removed one after the other, so that the rest can lose more', () => {
  const simulation = new RosterSimulation({ quorum: true })
  for (const id of ['a', 'b', 'c', 'd', 'e']) simulation.add(id)
  simulation.pass(25_000)
  for (const id of ['d', 'e']) simulation.remove(simulation.members.find((one) => one.id === id) as SimulatedMember)
  simulation.pass(80_000)
  assert.equal(simulation.members[0]?.roster.voters?.peers, ['a', 'b', 'c'])
  simulation.remove(simulation.members[0] as SimulatedMember)
  simulation.pass(15_000)
  assert.equal(shares(simulation), [32, 32])
})

test('before all voters leave, the members that stay become voters', () => {
  const simulation = new RosterSimulation({ quorum: true })
  const [a, b, c] = ['a', 'b', 'c'].map((id) => simulation.add(id)) as [
    SimulatedMember,
    SimulatedMember,
    SimulatedMember,
  ]
  c.roster.leave()
  simulation.pass(10_000)
  assert.equal(a.roster.voters?.peers, ['a', 'b'])
  c.roster.enter(simulation.now)
  a.roster.leave()
  b.roster.leave()
  // With an empty list, `c` would lose the slots that it was granted.
  simulation.pass(15_000, () => assert.ok(a.roster.voters?.peers.length))
  assert.equal(c.roster.voters?.peers, ['c'])
  assert.equal(shares(simulation), [0, 0, 64])
})

test('the last voter keeps a slot until its records are settled, even when it leaves', () => {
  const simulation = new RosterSimulation({ quorum: true })
  const a = simulation.add('a')
  simulation.pass(10_000)
  simulation.busy = (_, slot) => slot === 7
  a.roster.leave()
  simulation.pass(12_000)
  assert.not(a.effects.some((effect) => effect.type === 'lost' && effect.slot === 7))
  assert.ok(a.roster.ackTermOf(7, simulation.now) !== undefined)
  simulation.busy = () => false
  simulation.pass(3_000)
  assert.ok(a.roster.hasLeft(simulation.now))
})

test('a member that becomes a voter while it leaves stays until it is removed', () => {
  const simulation = new RosterSimulation({ quorum: true })
  const a = simulation.add('a')
  simulation.pass(10_000)
  // Once for each moment between two beats.
  for (let ms = 100; ms <= 1_200; ms += 100) {
    const b = simulation.add('b')
    simulation.pass(ms)
    b.roster.leave()
    for (let waited = 0; !b.roster.hasLeft(simulation.now); waited += 100) {
      assert.ok(waited < 4_000)
      simulation.pass(100)
    }
    simulation.remove(b)
    simulation.pass(6_000)
    assert.equal(a.roster.voters?.peers, ['a'])
    assert.equal(shares(simulation), [64])
  }
})

test('when all voters have left, the group begins anew', () => {
  const simulation = new RosterSimulation({ quorum: true })
  const both = [simulation.add('a'), simulation.add('b')]
  simulation.pass(10_000)
  for (const { roster } of both) roster.leave()
  simulation.pass(6_000)
  assert.ok(both.every(({ roster }) => roster.hasLeft(simulation.now)))
  assert.equal(both[0]?.roster.voters?.peers, [])
})

/** Events in a simulation, a second to some seconds apart. */
const happening = fc.record({
  after: fc.integer({ min: 200, max: 9_000 }),
  who: fc.nat({ max: 3 }),
  what: fc.constantFrom('sleep', 'wake', 'restart', 'leave', 'enter'),
})

interface Life {
  quorum?: boolean
  cuts?: boolean
  asks?: boolean
}

function live(story: { after: number; who: number; what: string }[], delays: number[], life: Life) {
  const { quorum = false, cuts = false, asks = false } = life
  let at = 0
  const simulation = new RosterSimulation({ quorum }, () => delays[at++ % delays.length] ?? 10)
  simulation.asks = asks
  for (const id of ['a', 'b', 'c', 'd']) simulation.add(id)
  const highest = new Map<number, number>()
  const look = () => {
    for (const slot of slots) {
      const holders = simulation.deliverers(slot)
      assert.ok(holders.length <= 1, `slot ${slot} is held by ${holders.map(({ id }) => id)} at ${simulation.now}`)
      const term = holders[0]?.roster.termOf(slot, simulation.now) ?? 0
      if (term === 0) continue
      assert.ok(term >= (highest.get(slot) ?? 0), `the term of slot ${slot} went back to ${term}`)
      highest.set(slot, term)
    }
  }
  for (const { after, who, what } of story) {
    simulation.pass(after, look)
    const member = simulation.members.find(({ id }) => id === 'abcd'[who])
    if (member === undefined) continue
    if (cuts && what === 'leave') simulation.side = (id) => (id <= member.id ? 0 : 1)
    else if (cuts && what === 'enter') simulation.heal()
    else if (what === 'sleep') member.isPaused = true
    else if (what === 'wake') member.isPaused = false
    else if (what === 'leave') member.roster.leave()
    else if (what === 'enter') member.roster.enter(simulation.now)
    else {
      simulation.remove(member)
      simulation.add(member.id)
    }
  }
  for (const member of simulation.members) {
    member.isPaused = false
    member.roster.enter(simulation.now)
  }
  simulation.heal()
  simulation.pass(40_000, look)
  oneEach(simulation)
}

const delays = fc.array(fc.integer({ min: 5, max: 700 }), { minLength: 1, maxLength: 20 })

test('in a connected mesh no slot has two holders and no term goes back, while members pause, die and come', () => {
  fc.assert(
    fc.property(fc.array(happening, { maxLength: 12 }), delays, (story, some) => live(story, some, {})),
    { numRuns: 25, seed: 4 },
  )
})

test('the same holds where members ask who knows their claims', () => {
  fc.assert(
    fc.property(fc.array(happening, { maxLength: 12 }), delays, (story, some) => live(story, some, { asks: true })),
    { numRuns: Number(process.env.RUNS ?? 25), seed: Number(process.env.SEED ?? 4) },
  )
})

test('with a quorum the same holds under partitions', () => {
  fc.assert(
    fc.property(fc.array(happening, { maxLength: 12 }), delays, (story, some) =>
      live(story, some, { quorum: true, cuts: true }),
    ),
    { numRuns: 25, seed: 4 },
  )
})

test.run()
