/** The faults of a linked run. Each has ended when its function resolves. */
import { GrapevineError } from '../../node/index.ts'
import type { SimulatedPeer } from '../story/peer.ts'
import type { SimulatedWorld } from '../story/world.ts'
import type { Ledger } from './ledger.ts'
import type { Link, Meshes } from './shapes.ts'
import { asBytes, jsonValues, type Values } from './values.ts'

export interface Stage {
  readonly world: SimulatedWorld
  readonly meshes: Meshes
  readonly ledger: Ledger
  readonly links: readonly Link[]
  readonly values: Values
  /** The usual length of a long fault of the network. */
  readonly longFaultMs: number
  say(line: string): void
}

/** Longer than the window of `dedupId`, and than the life of a producer's id. */
const outageMs = 25 * 3_600_000

const pick = <T>({ world }: Stage, all: readonly T[]) => all[Math.floor(world.random() * all.length)] as T
const last = ({ world }: Stage, ms: number) => world.sleep(ms * (0.1 + world.random()))

/** Messages still arrive at the peers `from`, but their confirmations do not leave. */
async function mute({ world }: Stage, from: readonly SimulatedPeer[]): Promise<void> {
  for (const peer of from)
    for (const other of world.peers) if (!from.includes(other)) await world.cut(peer, other, { oneWay: true })
}

export async function shortFault(stage: Stage): Promise<void> {
  const { world, meshes, say } = stage
  const [peer, [mesh, peers]] = [pick(stage, world.peers), pick(stage, [...meshes])]
  const kind = pick(stage, ['killed', 'power', 'pause', 'offline', 'mute', 'cut'] as const)
  say(`${kind} ${kind === 'offline' || kind === 'mute' ? mesh : peer.name}`)
  if (kind === 'pause') await peer.pause()
  else if (kind === 'offline') await world.partition(peers)
  else if (kind === 'mute') await mute(stage, peers)
  else if (kind === 'cut') await world.partition([peer])
  else await peer.crash(kind)
  await last(stage, kind === 'killed' || kind === 'power' ? 3_000 : pick(stage, [2_000, stage.longFaultMs]))
  await world.heal()
  await (kind === 'pause' ? peer.resume() : peer.running || peer.restart())
}

async function setFlows({ world, meshes }: Stage, link: Link, flows: Pick<Link, 'in' | 'out'>): Promise<void> {
  const [hub] = meshes.get(link.hub) as [SimulatedPeer]
  const onFailed = (error: unknown): false => {
    if (error instanceof GrapevineError) return false
    throw error
  }
  const isSet = () => hub.links.configure(link.name ?? link.site, flows).then(() => true, onFailed)
  await world.until(isSet, { what: 'the flows are set' })
}

/** A link loses its flows, and gets them back after another fault. */
export async function removeAndAddFlows(stage: Stage): Promise<void> {
  const link = pick(stage, stage.links)
  stage.say(`remove the flows between ${link.hub} and ${link.site}`)
  await setFlows(stage, link, { in: [], out: [] })
  await last(stage, 1_000)
  await shortFault(stage)
  stage.say('add them again')
  await setFlows(stage, link, { in: link.in, out: link.out })
}

/** One of two paths ends for good, after it has been ahead of the other path or behind it. */
export async function endPath(stage: Stage): Promise<void> {
  const spare = stage.links.filter(({ isSpare }) => isSpare)
  await shortFault(stage)
  if (spare.length === 0) return
  const link = pick(stage, spare)
  stage.say(`end the flows between ${link.hub} and ${link.site}`)
  await setFlows(stage, link, { in: [], out: [] })
  await last(stage, 2_000)
}

/** Confirmations are lost, and then all peers are off for longer than any other memory of a message lasts. */
export async function longOutage(stage: Stage): Promise<void> {
  const { world, meshes, say } = stage
  const [mesh, peers] = pick(stage, [...meshes])
  say(`mute ${mesh}, then a long outage`)
  await mute(stage, peers)
  await last(stage, 2_000)
  for (const peer of world.peers) await peer.crash(pick(stage, ['killed', 'power'] as const))
  await world.heal()
  await world.sleep(outageMs)
  await Promise.all(world.peers.map((peer) => peer.restart()))
}

/** A peer of the hub returns with an empty disk, and its earlier self is removed. */
export async function loseDisk(stage: Stage): Promise<void> {
  const { world, meshes, say } = stage
  const hub = meshes.get('hub') ?? []
  const peer = pick(stage, hub)
  const [{ id }, other] = [peer, hub.find((each) => each !== peer) as SimulatedPeer]
  say(`wipe ${peer.name}`)
  await peer.wipe()
  await last(stage, 3_000)
  await peer.restart()
  const isRemoved = () => other.removePeer(id).catch((error) => say(`not removed yet: ${error.message}`))
  await world.until(isRemoved, { withinMs: 120_000, what: 'the lost peer is removed' })
}

/** The site loses what it has received or been given since the backup. Its backlog of that time is sent again. */
export async function restoreSite(stage: Stage): Promise<void> {
  const { world, meshes, ledger, say } = stage
  const [site] = meshes.get('shop0') as [SimulatedPeer]
  say(`back up ${site.name}`)
  await world.partition([site])
  await last(stage, 3_000)
  const had = await receivedBy(site)
  await site.crash()
  const [backup, since] = [await site.backUp(), world.now]
  await world.heal()
  await site.restart()
  await last(stage, 8_000)
  say(`restore ${site.name}`)
  await site.restore(backup)
  const until = world.now
  ledger.excuse(({ flow, value, sender, sentAt }, mesh) => {
    const isLost = mesh === 'shop0' ? !had.has(`${flow} ${value}`) : sender === site.name && sentAt >= since
    return isLost && sentAt <= until
  })
  await site.restart()
}

/** Returns each message that the hub has given to the first site, as its flow and its value. */
async function receivedBy(site: SimulatedPeer): Promise<Set<string>> {
  const jobs = await site.queue<string>('jobs-shop0').browse({ max: 1_000 })
  const prices = await jsonValues.decode(site, 'prices', await valuesInLog(site, 'prices'))
  return new Set([...jobs.map(({ value }) => `jobs-shop0 ${value}`), ...prices.map((value) => `prices ${value}`)])
}

export async function valuesInLog(peer: SimulatedPeer, name: string): Promise<Uint8Array[]> {
  const [log, all] = [peer.log(name, asBytes), [] as Uint8Array[]]
  const end = (await log.status()).state[0]?.end ?? 0
  if (end > 0)
    for await (const { value, offset } of log.read({ from: 'earliest', partition: 0 })) {
      all.push(value)
      if (offset >= end - 1) break
    }
  return all
}
