/**
 * Runs linked meshes under faults. No confirmed message may be lost, and a log or a queue on a log must store each
 * message once, in its sender's order. The seed chooses the shape. A short run has fewer and shorter faults, but adds
 * schemas, second paths and flows that come and go.
 */
import { GrapevineError } from '../../node/index.ts'
import type { SimulatedPeer } from '../story/peer.ts'
import { ProcessDied } from '../story/process.ts'
import { simulate } from '../story/simulate.ts'
import {
  endPath,
  longOutage,
  loseDisk,
  removeAndAddFlows,
  restoreSite,
  type Stage,
  shortFault,
  valuesInLog,
} from './faults.ts'
import { type Expectation, Ledger } from './ledger.ts'
import { type Flow, peersOf, type Shape, shapes, shortShapes } from './shapes.ts'
import { asBytes, avroValues, jsonValues, type Values } from './values.ts'

export interface LinkedResult {
  readonly shape: string
  readonly violations: readonly string[]
  readonly counts: Ledger['counts']
  readonly faults: readonly string[]
}

const shortFaults = 4
const settleMs = 180_000

type Fault = (stage: Stage) => Promise<void>

interface Kind extends Pick<Stage, 'values' | 'longFaultMs'> {
  readonly shapes: readonly Shape[]
  planOf(stage: Stage, shape: Shape): Fault[]
}

const kinds = {
  links: {
    shapes,
    values: jsonValues,
    longFaultMs: 16_000,
    planOf({ world }, { special }) {
      const plan = Array.from({ length: shortFaults }, () => shortFault)
      const rare = [longOutage, ...(special ? [special === 'wipe' ? loseDisk : restoreSite] : [])]
      for (const fault of rare) plan.splice(Math.floor(world.random() * (plan.length + 1)), 0, fault)
      return plan
    },
  },
  'short-links': {
    shapes: shortShapes,
    values: avroValues,
    longFaultMs: 5_000,
    planOf: () => [shortFault, removeAndAddFlows, endPath],
  },
} satisfies Record<string, Kind>

export type LinkedKind = keyof typeof kinds
export const isLinkedKind = (name: string): name is LinkedKind => Object.hasOwn(kinds, name)

export async function runLinked(seed: number, kind: LinkedKind = 'links'): Promise<LinkedResult> {
  const { shapes, values, longFaultMs, planOf }: Kind = kinds[kind]
  const shape = shapes[seed % shapes.length] as Shape
  const [ledger, faults] = [new Ledger(), [] as string[]]
  await simulate({ peers: peersOf(shape), seed, limitMs: 30 * 3_600_000 }, async (world) => {
    const meshes = Map.groupBy(world.peers, ({ name }) => name.split('-')[0] as string)
    const say = (line: string) => void faults.push(`${world.now} ms: ${line}`)
    const stage: Stage = { world, meshes, ledger, links: shape.links, values, longFaultMs, say }
    await connect(stage, shape)
    for (const peer of world.peers) peer.run(() => ledger.onStart(peer.name))
    for (const fault of planOf(stage, shape)) {
      const stop = startSenders(stage, shape)
      await world.sleep(3_000 * world.random())
      await fault(stage)
      stop()
    }
    await judge(stage, shape)
  })
  return { shape: shape.name, violations: ledger.violations, counts: ledger.counts, faults }
}

async function connect({ world, meshes, values }: Stage, { links, flows }: Shape): Promise<void> {
  const first = (mesh: string) => meshes.get(mesh)?.[0] as SimulatedPeer
  for (const [number, mesh] of [...meshes.keys()].entries()) await values.prepare(first(mesh), number)
  for (const { kind, name } of flows) if (kind === 'subject') await first('hub').subjects().bindLog(name, `${name}/#`)
  for (const { hub, site, name = site, in: inward, out } of links) {
    const { invite } = await first(hub).links.invite(name, { in: inward, out })
    await first(site).links.join(invite)
  }
  // A site that has never connected knows only the addresses in its invite, and its invite expires.
  for (const { site, name = site } of links)
    await world.until(async () => (await first(site).links.list()).some((each) => each.name === name && each.peer))
}

/** Each peer sends one message of each flow at a time, until it is stopped or has crashed. */
function startSenders({ world, meshes, ledger, values }: Stage, { flows }: Shape): () => void {
  let isStopped = false
  const sendFrom = async (peer: SimulatedPeer, mesh: string, flow: Flow) => {
    while (!isStopped && peer.running) {
      const act = async (text: string) => send(peer, mesh, flow, await values.encode(peer, flow.name, text))
      await ledger.send(flow.name, peer.name, world.now, act).catch(unlessRefused)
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

function send(peer: SimulatedPeer, mesh: string, { kind, name }: Flow, value: Uint8Array): Promise<unknown> {
  if (kind === 'queue') return peer.queue(name, asBytes).send(value)
  if (kind === 'log') return peer.log(name, asBytes).append(value)
  if (kind === 'topic') return peer.topic(name, asBytes).publish(value)
  return peer.subjects(asBytes).publish(`${name}/${mesh}/${peer.name}`, value)
}

async function judge({ world, meshes, ledger, values }: Stage, { flows }: Shape): Promise<void> {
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
      read: readerOf(meshes.get(mesh)?.[0] as SimulatedPeer, flow, values),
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
function readerOf(peer: SimulatedPeer, flow: Flow, values: Values): () => Promise<string[]> {
  const read = valueReaderOf(peer, flow)
  return async () => values.decode(peer, flow.name, await read())
}

function topicReaderOf(peer: SimulatedPeer, name: string): () => Promise<Uint8Array[]> {
  const received: Uint8Array[] = []
  peer.run(async (inside) => {
    for await (const { value } of inside.topic(name, asBytes).subscribe({ from: 'earliest' })) received.push(value)
  })
  return async () => [...received]
}

function valueReaderOf(peer: SimulatedPeer, { kind, name }: Flow): () => Promise<Uint8Array[]> {
  if (kind === 'topic') return topicReaderOf(peer, name)
  if (kind !== 'queue') return () => valuesInLog(peer, name)
  const received = new Map<string, Uint8Array>()
  const take = () => peer.queue(name, asBytes).receive({ max: 1_000, waitMs: 500 })
  return async () => {
    for (let some = await take(); some.length > 0; some = await take()) {
      for (const { id, value } of some) received.set(id, value)
      await Promise.all(some.map((each) => each.ack()))
    }
    return [...received.values()]
  }
}
