/**
 * Measures the cost of idle queues for each of three peers. The peers run in separate processes, and each consumes from
 * all queues. For comparison, also measures a three-node RabbitMQ cluster and the Grapevine version in the directory
 * CHECKOUT. Usage: `node sim/bench/idle.ts [QUEUES=10] [CHECKOUT]`.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { measureRabbitMq } from './idle-rabbitmq.ts'
import { type Idle, idleOf, printIdle } from './idle-use.ts'
import { Mesh } from './mesh/mesh.ts'
import { rabbitMqCluster } from './systems/rabbitmq.ts'

const peers = 3
/** How long new peers need to exchange presence cards, and groups need to elect their leaders. */
const settleMs = 10_000
const openMsPerQueue = 25
/**
 * The time limit for opening queues. Older versions slow down with each queue, and are measured with the queues that
 * they opened in time.
 */
const openMsMax = 120_000
/** The wait for caches to empty after the queues are opened. Gossipsub's heartbeats go on for two minutes. */
const restMs = 150_000
/** The measurement is long because a peer collects garbage only every minute or two, for a third of a second. */
const measureMs = 60_000

const [count = '10', other] = process.argv.slice(2)
const queues = Array.from({ length: Number(count) }, (_, i) => `idle-${i}`)

async function measureGrapevine(checkout?: string): Promise<Idle[]> {
  await using mesh = await Mesh.start({ peers, checkout, data: 'new' })
  const heaps = () => Promise.all(mesh.peers.map((peer) => peer.ask<number>({ type: 'heap' })))
  // Do not measure the first queue, because opening it also loads and compiles code.
  for (const peer of mesh.peers) await peer.ask({ type: 'consume', queues: ['first'] })
  await sleep(settleMs)
  const before = await heaps()
  const end = performance.now() + openMsMax
  let opened = 0
  for (; opened < queues.length && performance.now() < end; opened++) {
    await Promise.all(mesh.peers.map((peer) => peer.ask({ type: 'consume', queues: queues.slice(opened, opened + 1) })))
    await sleep(openMsPerQueue)
  }
  if (opened < queues.length) console.log(`the next one opened only ${opened} queues within ${openMsMax / 1_000} s`)
  await sleep(opened < queues.length ? settleMs : restMs)
  const idle = await idleOf(mesh, measureMs)
  const after = await heaps()
  return idle.map((use, i) => {
    return { ...use, bytesPerQueue: ((after[i] as number) - (before[i] as number)) / opened }
  })
}

printIdle('grapevine', await measureGrapevine())
if (rabbitMqCluster.version() === undefined) console.log('rabbitmq-server is not installed')
else printIdle('rabbitmq', await measureRabbitMq({ queues, settleMs, measureMs }))
// Measure the other version last, because older versions never become idle with a thousand queues.
if (other !== undefined) printIdle('the other', await measureGrapevine(other))
