/** Three peers grow to five under load, and the peer that was asked to rebalance is killed during the moves. */
import { randomBytes } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import * as assert from 'uvu/assert'
import { Neighbourhood, ok } from '../helper/process.ts'
import { suite } from '../helper/suite.ts'
import { until } from '../helper/until.ts'

const test = suite('process')
const partitions = 19
const ordersOn = ({ client }) => client.log('orders', { partitions, codec: 'bytes' })
const jobsOn = ({ client }) => client.queue('jobs')
const sumOf = (values) => values.reduce((sum, value) => sum + value)
const offEven = (values) => {
  const mean = sumOf(values) / values.length
  return Math.max(...values.map((value) => Math.abs(value / mean - 1)))
}

async function load(peer, confirmed, signal) {
  for (let at = 0; !signal.aborted; at++, await sleep(50)) {
    const key = `${peer.name}-${at}`
    confirmed.orders.push({ key, ...(await ordersOn(peer).append(randomBytes(100), { key })) })
    await jobsOn(peer).send(key)
    confirmed.jobs.push(key)
  }
}

test(
  'three peers grow to five under load: nothing confirmed is lost, and bytes and leaders end within 20 % of even',
  async (tools) => {
    const here = new Neighbourhood(tools)
    const up = (name) => here.up(name, ['--name', name, '--expect-peers', '3'])
    const [a, b, c] = await Promise.all(['a', 'b', 'c'].map(up))
    await ordersOn(a).create()
    await jobsOn(a).send('first')
    const fill = (_, partition) => ordersOn(a).append(randomBytes(200_000 + 20_000 * partition), { partition })
    await Promise.all(Array.from({ length: partitions }, fill))
    const confirmed = { orders: [], jobs: [] }
    const over = new AbortController()
    tools.use(() => over.abort())
    const loading = Promise.all([a, b].map((peer) => load(peer, confirmed, over.signal)))
    loading.catch(() => over.abort())

    const [d, e] = await Promise.all(['d', 'e'].map(up))
    await until(async () => (await c.client.balance()).peers.length === 5, 30_000, 'five members')
    const plan = await ok(c.run(['peer', 'rebalance', '--dry-run']))
    assert.match(plan.stdout.toString(), /^PARTITION.*\n(.*\n)+PEER +ZONE +REPLICAS +LEADERS +SIZE\na .* 20 -> 1\d /)
    const { moves } = JSON.parse(
      (await ok(c.run(['peer', 'rebalance', '--no-wait', '--rate', '1MB', '--json']))).stdout,
    )
    await c.kill()
    assert.ok(moves.some(({ to }) => to.includes(c.id)) && (await a.client.balance()).moves.length > 0)
    await up('c')
    await until(async () => (await e.client.balance()).moves.length === 0, 90_000, 'the moves to end')
    const { peers } = await e.client.balance()
    const leaders = peers.map(({ now }) => now.leaders)
    assert.ok(offEven(leaders) <= 0.2, `${leaders}`)
    const placedBytes = sumOf(peers.map(({ now }) => now.bytes))
    const evenBytes = async () => {
      const stored = (await e.client.mesh()).map(({ bytes }) => bytes.stored)
      return stored.length === 5 && offEven(stored) <= 0.2 && sumOf(stored) < 1.1 * placedBytes && stored
    }
    const stored = await until(evenBytes, 60_000, 'the old replicas to be deleted')
    console.log(`bytes ${stored}, leaders ${leaders}, ${confirmed.orders.length} appends`)
    over.abort()
    await loading

    const missing = new Set(confirmed.orders.map(({ partition, offset, key }) => `${partition} ${offset} ${key}`))
    assert.ok(missing.size > 20)
    for await (const { partition, offset, key } of ordersOn(d).read({ from: 'earliest' }))
      if (missing.delete(`${partition} ${offset} ${key}`) && missing.size === 0) break
    const jobs = new Set(confirmed.jobs)
    for await (const job of jobsOn(e).consume({ concurrency: 100 })) {
      await job.ack()
      if (jobs.delete(job.value) && jobs.size === 0) break
    }

    await d.stop()
    const warning = async () => (await ok(a.run(['peer', 'rebalance', '--dry-run']))).stderr
    await until(async () => /not running get no replicas: d /.test(await warning()), 60_000, 'the stopped member')
  },
  { deadlineMs: 240_000 },
)

test.run()
