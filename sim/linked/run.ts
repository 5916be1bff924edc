/**
 * Runs linked meshes under faults. No confirmed message may be lost, and a log or a queue on a log must store each
 * message once, in its sender's order. The seed chooses the shape.
 */
import { GrapevineError } from '../../node/index.ts'
import { ProcessDied, type SimulatedPeer } from '../story/peer.ts'
import { simulate } from '../story/simulate.ts'
import { longOutage, loseDisk, restoreSite, type Stage, shortFault, valuesInLog } from './faults.ts'
import { type Expectation, Ledger } from './ledger.ts'
import { type Flow, peersOf, type Shape, shapes } from './shapes.ts'

export interface LinkedResult {
  readonly shape: string
  readonly violations: readonly string[]
  readonly counts: Ledger['counts']
  readonly faults: readonly string[]
}

const shortFaults = 4
const settleMs = 180_000

export async function runLinked(seed: number): Promise<LinkedResult> {
  const shape = shapes[seed % shapes.length] as Shape
  const [ledger, faults] = [new Ledger(), [] as string[]]
  await simulate({ peers: peersOf(shape), seed, limitMs: 30 * 3_600_000 }, async (world) => {
    const meshes = Map.groupBy(world.peers, ({ name }) => name.split('-')[0] as string)
    const stage: Stage = { world, meshes, ledger, say: (line) => void faults.push(`${world.now} ms: ${line}`) }
    await connect(stage, shape)
    for (const peer of world.peers) peer.run(() => ledger.onStart(peer.name))
    const plan = Array.from({ length: shortFaults }, () => shortFault)
    const rare = [longOutage, ...(shape.special ? [shape.special === 'wipe' ? loseDisk : restoreSite] : [])]
    for (const fault of rare) plan.splice(Math.floor(world.random() * (plan.length + 1)), 0, fault)
    for (const fault of plan) {
      const stop = startSenders(stage, shape)
      await world.sleep(3_000 * world.random())
      await fault(stage)
      stop()
    }
    await judge(stage, shape)
  })
  return { shape: shape.name, violations: ledger.violations, counts: ledger.counts, faults }
}

async function connect({ world, meshes }: Stage, { links, flows }: Shape): Promise<void> {
  const first = (mesh: string) => meshes.get(mesh)?.[0] as SimulatedPeer
  for (const { kind, name } of flows) if (kind === 'subject') await first('hub').subjects().bindLog(name, `${name}/#`)
  for (const { hub, site, ...flows } of links) {
    const { invite } = await first(hub).links.invite(site, flows)
    await first(site).links.join(invite)
  }
  // A site that has never connected knows only the addresses in its invite, and its invite expires.
  for (const { site } of links)
    await world.until(async () => (await first(site).links.list()).some((each) => each.name === site && each.peer))
}

/** Each peer sends one message of each flow at a time, until it is stopped or has crashed. */
function startSenders({ world, meshes, ledger }: Stage, { flows }: Shape): () => void {
  let isStopped = false
  const sendFrom = async (peer: SimulatedPeer, mesh: string, flow: Flow) => {
    while (!isStopped && peer.running) {
      await ledger.send(flow.name, peer.name, world.now, (value) => send(peer, mesh, flow, value)).catch(unlessRefused)
      await world.sleep(800 * world.random())
    }
  }
  for (const flow of flows)
    for (const mesh of flow.from)
      for (const peer of meshes.get(mesh) ?? []) {
        const key = `${flow.name} ${peer.name}`
        // A send from before the last fault may still wait for its answer, and the next must come after it.
        const sending = (ledger.turns.get(key) ?? Promise.resolve()).then(() => sendFrom(peer, mesh, flow))
        ledger.turns.set(
          key,
          sending.catch((error) => void ledger.violations.push(`a send has failed: ${error}`)),
        )
      }
  return () => {
    isStopped = true
  }
}

function unlessRefused(error: unknown): void {
  if (!(error instanceof ProcessDied || error instanceof GrapevineError)) throw error
}

function send(peer: SimulatedPeer, mesh: string, { kind, name }: Flow, value: string): Promise<unknown> {
  if (kind === 'queue') return peer.queue(name).send(value)
  if (kind === 'log') return peer.log(name).append(value)
  return kind === 'topic' ? peer.publish(name, value) : peer.subjects().publish(`${name}/${mesh}/${peer.name}`, value)
}

async function judge({ world, meshes, ledger }: Stage, { flows }: Shape): Promise<void> {
  await Promise.all(ledger.turns.values())
  const orderOf = ({ kind, from }: Flow): Expectation['sourceOrder'] => {
    if (from.every((each) => meshes.get(each)?.length === 1)) return 'always'
    return kind === 'subject' ? 'until-restart' : 'always'
  }
  const places = flows.flatMap((flow) =>
    flow.to.map((mesh) => ({
      expected: {
        ...{ flow: flow.name, mesh, isExact: flow.kind !== 'topic' },
        sourceOrder: orderOf(flow),
      },
      read: readerOf(meshes.get(mesh)?.[0] as SimulatedPeer, flow),
    })),
  )
  const isComplete = async ({ expected, read }: (typeof places)[number]) =>
    ledger.missing(expected, (await read().catch(unlessRefused)) ?? []).length === 0
  for (const end = world.now + settleMs; world.now < end; await world.sleep(3_000))
    if (!(await Promise.all(places.map(isComplete))).includes(false)) break
  // A repeat could still be on its way.
  await world.sleep(10_000)
  for (const { expected, read } of places) ledger.judge(expected, await read())
}

/** Returns a function that lists all that the destination has stored so far. */
function readerOf(peer: SimulatedPeer, { kind, name }: Flow): () => Promise<string[]> {
  if (kind === 'topic') return async () => (await peer.read<string>(name, { idleMs: 500 })).map(({ value }) => value)
  if (kind !== 'queue') return () => valuesInLog(peer, name)
  const received = new Map<string, string>()
  const take = () => peer.queue<string>(name).receive({ max: 1_000, waitMs: 500 })
  return async () => {
    for (let some = await take(); some.length > 0; some = await take()) {
      for (const { id, value } of some) received.set(id, value)
      await Promise.all(some.map((each) => each.ack()))
    }
    return [...received.values()]
  }
}
