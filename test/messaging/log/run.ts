/** Random runs of a cluster: `node test/messaging/log/run.ts [SEED=1] [RUNS=1] [--first] [FAULT…]`. */
import { limits } from '../../../node/base/limits.ts'
import { Cluster, type Machine } from './cluster.ts'
import { Counter } from './counter.ts'

const faults = [
  'claim',
  'rivals',
  'voters',
  'kill',
  'power',
  'blackout',
  'pause',
  'cut',
  'one-way',
  'wipe',
  'damage',
  'forget',
  'late',
  'base',
] as const
export type Fault = (typeof faults)[number]

/** Safety relies on no lease, and shorter ones make more leaders. */
Object.assign(limits, {
  logLeaseMs: 500,
  logReturnMs: 100,
  logTickMs: 20,
  logVoteMs: 100,
  logLeadMsMin: 1_000,
  logRetainMs: 50,
  logCompactBytesMin: 10,
  logBasePieceBytes: 30,
  logCheckpointAfterBytes: 8_192,
})

/** `only`: the kinds of faults. */
export async function runOnce(seed: number | string, only?: readonly Fault[]): Promise<Cluster> {
  const draw = new Cluster({ seed: `${seed}/draw` }).random
  const machines = draw.pick([2, 3, 3, 3, 4, 4, 4, 5])
  const replicas = draw.pick([3, 3, 3, 5])
  const cluster = new Cluster({
    seed,
    machines,
    replicas,
    maxRecords: draw.pick([undefined, 1, 5, 20]),
    compacts: draw.chance(0.4),
  })
  const { random } = cluster
  cluster.begin()
  const counter = new Counter(cluster)
  const publishing = Promise.all([cluster.publish(random.int(5, 40)), counter.run(10)])
  let isDone = false
  void publishing.then(() => {
    isDone = true
  })
  // Losing disks is survived while a majority keeps theirs.
  let lost = 0
  const calmMs = random.pick([50, 200, 1_000])
  // Few kinds in one run, so that patterns come about that all kinds together would disturb.
  const kinds = only ?? random.sample(faults, random.pick([1, 2, 3, 10]))
  if (kinds.includes('forget') && machines >= 3) {
    await forgetVoters(cluster)
    lost++
  }
  for (let round = random.int(0, 40); round > 0; round--) {
    await cluster.play(random.int(1, calmMs))
    await cluster.readAll()
    const machine = random.pick(cluster.machines)
    const kind = random.pick(kinds)
    if (kind === 'wipe' || kind === 'damage' || kind === 'base') {
      if (lost > 0 || machines < 3 || !canLose(cluster, machine)) continue
      lost++
    }
    await strike(cluster, kind, machine)
    if (random.chance(0.4)) cluster.heal()
  }
  cluster.desired = undefined
  cluster.heal()
  for (const machine of cluster.machines) machine.start()
  for (let left = 300; left > 0 && !isDone; left--) await cluster.play(200)
  for (let left = 100; left > 0 && !cluster.isCaughtUp; left--) await cluster.play(200)
  await cluster.readAgain()
  cluster.conclude()
  counter.conclude()
  if (counter.confirmed === 0) cluster.wrong.push('nobody could count')
  return cluster
}

/** The first leader loses the feed that named other voters, and cannot reach them. */
async function forgetVoters(cluster: Cluster): Promise<void> {
  const [first, ...others] = cluster.machines
  const isSettled = () => first?.partition?.isOpeningCommitted && first.partition.voters.length >= 3
  for (let left = 200; left > 0 && !isSettled(); left--) await cluster.play(10)
  if (first === undefined || !isSettled()) return
  first.crash('power')
  first.damage(1)
  for (const other of others) {
    cluster.cut(first, other)
    cluster.cut(other, first)
  }
  first.start()
  await cluster.play(1_000)
  cluster.heal()
}

/** The loss of one disk must leave a majority of the voters. */
function canLose({ machines }: Cluster, machine: Machine): boolean {
  const isSettled = ({ partition }: Machine) => {
    if (partition === undefined) return true
    const { committed, newest } = partition.stored.chain
    return newest !== undefined && newest.voters.length >= 3 && committed.term === newest.term
  }
  return machine.run !== undefined && machines.some(({ partition }) => partition) && machines.every(isSettled)
}

async function strike(cluster: Cluster, kind: Fault, machine: Machine): Promise<void> {
  const { random, machines } = cluster
  const downMs = random.pick([1, 20, 100, 1_000])
  const again = (each: Machine) => {
    cluster.time.set(() => each.start(), downMs)
  }
  const invite = ({ partition, id }: Machine) => partition?.onMessage(id, { type: 'invite', term: partition.term })
  switch (kind) {
    case 'claim': {
      // Anybody may claim the lead at any time, and the old leader need not hear of it.
      const leader = machines.find(({ partition }) => partition?.isLeading)
      if (leader !== undefined && random.chance(0.8)) {
        cluster.cut(machine, leader)
        if (random.chance(0.7)) cluster.cut(leader, machine)
      }
      invite(machine)
      if (random.chance(0.3)) {
        const other = random.pick(machines)
        cluster.time.set(() => other.crash('power'), random.int(0, 60))
        cluster.time.set(() => other.start(), 61)
      }
      return
    }
    case 'rivals': {
      // Two claim the same term, and a voter loses power after it has voted.
      const voters = machines.filter(({ partition }) => partition?.isVoter && !partition.isLeading)
      const [a, b, voter = random.pick(machines)] = random.sample(voters, 3)
      if (a === undefined || b === undefined) return
      cluster.cut(a, b)
      cluster.cut(b, a)
      invite(a)
      const crashMs = random.int(1, 2 * cluster.diskMsMax + 20)
      cluster.time.set(() => voter.crash('power'), crashMs)
      cluster.time.set(() => voter.start(), crashMs + 1)
      cluster.time.set(() => invite(b), random.int(0, crashMs + 1))
      return
    }
    case 'voters': {
      // While others take over, the leader and the newcomers are cut off from those who voted before.
      const leader = machines.find(({ partition }) => partition?.isLeading)
      const before = machines.filter(({ id }) => leader?.partition?.voters.includes(id))
      const newcomers = machines.filter((each) => !before.includes(each))
      const [gone] = random.sample(
        before.filter((each) => each !== leader),
        1,
      )
      if (leader === undefined || gone === undefined || newcomers.length === 0) return
      cluster.desired = [...before.filter((each) => each !== gone), random.pick(newcomers)]
      if (random.chance(0.5)) {
        // Another voter claims the same term, and the newcomers hear only from that one.
        cluster.claimant = undefined
        for (let left = 300; left > 0 && cluster.claimant !== leader; left--) await cluster.play(1)
        for (const newcomer of newcomers) cluster.cut(leader, newcomer)
        invite(random.pick(before.filter((each) => each !== leader)))
        await cluster.play(random.int(20, 200))
        return
      }
      await cluster.play(random.int(20, 100 + 4 * cluster.diskMsMax))
      const side = [leader, ...newcomers]
      for (const one of side)
        for (const other of before.filter((each) => !side.includes(each))) {
          cluster.cut(one, other)
          cluster.cut(other, one)
        }
      invite(random.pick(before))
      if (random.chance(0.5)) invite(random.pick(newcomers))
      await cluster.play(random.int(50, 500))
      return
    }
    case 'kill':
    case 'power':
      machine.crash(kind === 'kill' ? 'killed' : 'power')
      again(machine)
      return
    case 'blackout':
      for (const each of machines) {
        each.crash('power')
        again(each)
      }
      return
    case 'pause':
      if (machine.run !== undefined) machine.run.paused = true
      return
    case 'cut':
      for (const other of machines) {
        if (other === machine || random.chance(0.3)) continue
        cluster.cut(machine, other)
        cluster.cut(other, machine)
      }
      return
    case 'one-way':
      for (const other of machines) if (other !== machine && random.chance(0.7)) cluster.cut(machine, other)
      return
    case 'wipe':
      machine.crash('power')
      machine.wipe()
      again(machine)
      return
    case 'late':
      // The others remove meanwhile what it lacks.
      machine.crash('power')
      await cluster.play(random.int(500, 3_000))
      machine.start()
      return
    case 'base':
      machine.crash('power')
      machine.damageBase()
      again(machine)
      return
    case 'damage': {
      // One replica lacks the last records, another loses them, and both can reach each other but not the third.
      const [late, ...others] = random.sample(
        machines.filter((other) => other !== machine),
        machines.length,
      )
      if (late === undefined) return
      for (const other of machines) cluster.cut(other, late)
      await cluster.play(random.int(50, 400))
      machine.crash('power')
      machine.damage()
      cluster.heal()
      for (const other of others) {
        for (const one of [late, machine]) cluster.cut(other, one)
        for (const one of [late, machine]) cluster.cut(one, other)
      }
      machine.start()
      invite(late)
      await cluster.play(random.int(50, 400))
      return
    }
    case 'forget':
      // Only at the beginning of a run.
      return
    default:
      kind satisfies never
  }
}

if (import.meta.main) {
  const flags = process.argv.slice(2)
  const [seed = '1', runs = '1', ...only] = flags.filter((flag) => flag !== '--first')
  const began = performance.now()
  let [bad, records] = [0, 0]
  for (let at = Number(seed); at < Number(seed) + Number(runs); at++) {
    const cluster = await runOnce(at, only.length > 0 ? (only as Fault[]) : undefined)
    records += cluster.truth.length
    if (cluster.wrong.length === 0) continue
    bad++
    console.log(`${at} ${cluster.wrong.slice(0, 3).join('; ')}`)
    if (flags.includes('--first')) break
  }
  console.log(`${runs} runs, ${bad} bad, ${records} records, ${((performance.now() - began) / 1000).toFixed(1)} s`)
  process.exitCode = Math.sign(bad)
}
