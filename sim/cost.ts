/**
 * Counts the work for one message under everyday load: each service has its own queue, its sender awaits each
 * confirmation, and its worker is on the next peer. `node sim/cost.ts` prints the counts, which no machine changes.
 */
import { FeedWriter, openAmqp, StreamLink, sodium } from '../node/streams.ts'
import { AmqpClient } from './workload/gateway/amqp-client.ts'
import type { SimPeer } from './world/peer.ts'
import { World } from './world/world.ts'

export interface Load {
  /** `lone` is one message a second in each queue. `peak` is as many as saturated peers confirm. */
  readonly pace: 'lone' | 'peak'
}

const kinds = ['batches', 'signatures', 'verifications', 'frames', 'socket writes', 'file writes', 'syncs'] as const
/** The totals of three peers. */
export type Costs = Record<(typeof kinds)[number], number>

type Service = (text: string) => Promise<boolean>

const [peers, services, prefetch] = [3, 30, 10]
const messagesEach = { lone: 5, peak: 30 }

export function costsOf(load: Load, seed = 1): Promise<Costs> {
  // The usual delays of the simulator make a confirmation take as long as on three busy servers.
  const world = new World({ seed, strain: { isSaturated: load.pace === 'peak' } })
  return world.run(async () => {
    let received = 0
    const senders = await startServices(world, () => received++)
    const run = async (count: number): Promise<number> => {
      const total = received + count * services
      await Promise.all(senders.map((send) => sendAll(world, send, count, load)))
      if (!(await world.until(() => received >= total, 30_000, 1))) throw new Error('messages are missing')
      return count * services
    }
    await run(2)
    // New queues move their leaders for a while.
    await world.sleep(15_000)
    await run(2)
    return counted(world, () => run(messagesEach[load.pace]))
  })
}

async function sendAll(world: World, send: Service, count: number, { pace }: Load): Promise<void> {
  if (pace === 'lone') await world.sleep(1_000 * world.random.float())
  for (let left = count; left > 0; left--) {
    if (!(await send('x'.repeat(256)))) throw new Error('a message was not confirmed')
    if (pace === 'lone' && left > 1) await world.sleep(1_000)
  }
}

async function startServices(world: World, onMessage: () => void): Promise<Service[]> {
  const connectors = []
  for (let at = 0; at < peers; at++) {
    const host = world.addPeer({ join: [...world.peers], expectPeers: peers })
    await host.start()
    const { listener } = await host.within(() => openAmqp({ peer: host.peer }))
    connectors.push({
      host,
      connect: () => host.within(() => AmqpClient.connect((to) => listener.accept(to), world.random)),
    })
  }
  await world.sleep(5_000)
  const senders: Service[] = []
  for (let at = 0; at < services; at++) {
    const queue = `service-${at}`
    const open = async ({ host, connect }: { host: SimPeer; connect(): Promise<AmqpClient> }) => {
      const client = await connect()
      const declared = { queue, durable: true, arguments: { 'x-queue-type': 'quorum' } }
      await host.within(() => client.call('queue.declare', declared))
      return { host, client }
    }
    const sender = await open(connectors[at % peers] as (typeof connectors)[number])
    const { host, client } = await open(connectors[(at + 1) % peers] as (typeof connectors)[number])
    await host.within(() => client.call('basic.qos', { prefetchCount: prefetch }))
    await host.within(() => client.call('basic.consume', { queue }))
    client.listen(({ deliveryTag }) => {
      onMessage()
      host.within(() => client.send('basic.ack', { deliveryTag }))
    })
    senders.push((text) => sender.host.within(() => sender.client.publish('', queue, text)))
  }
  return senders
}

/** `act` resolves with its number of messages. */
export async function counted(world: World, act: () => Promise<number>): Promise<Costs> {
  const costs = Object.fromEntries(kinds.map((kind) => [kind, 0])) as Costs
  const addDisks = (sign: number) => {
    for (const { disk } of world.peers) {
      costs['file writes'] += sign * disk.writes
      costs.syncs += sign * disk.syncs
    }
  }
  const ends = [
    watch(FeedWriter.prototype, 'seal', () => costs.batches++),
    watch(sodium(), 'crypto_sign_detached', () => costs.signatures++),
    watch(sodium(), 'crypto_sign_verify_detached', () => costs.verifications++),
    watch(StreamLink.prototype, 'send', () => costs.frames++),
  ]
  world.network.onSend = () => void costs['socket writes']++
  addDisks(-1)
  const messages = await act().finally(() => {
    for (const end of ends) end()
  })
  addDisks(1)
  for (const kind of kinds) costs[kind] /= messages
  return costs
}

/** Calls `onCall` before each call of the method, until the returned function is called. */
function watch<T extends object>(owner: T, method: keyof T, onCall: (first: unknown) => unknown): () => void {
  const real = owner[method] as (...given: unknown[]) => unknown
  const watched = function (this: unknown, ...given: unknown[]): unknown {
    onCall(given[0])
    return real.apply(this, given)
  }
  Object.assign(owner, { [method]: watched })
  return () => void Object.assign(owner, { [method]: real })
}

if (import.meta.main) {
  const table: Record<string, Record<string, number>> = {}
  for (const pace of ['lone', 'peak'] as const)
    for (const [kind, count] of Object.entries(await costsOf({ pace })))
      table[kind] = { ...table[kind], [pace]: Number(count.toFixed(1)) }
  console.table(table)
}
