/** The bindings of logs and links, while a cluster is upgraded from the last release without the forwarder. */
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import * as assert from 'uvu/assert'
import { createPeer } from '../../../node/index.ts'
import { drain, numbers, valuesOf } from '../../broker/link/kit.ts'
import { refusal } from '../../helper/refusal.ts'
import { suite } from '../../helper/suite.ts'
import { until } from '../../helper/until.ts'
import { releasedCheckout } from '../checkout.ts'

const test = suite('released e58665c8')
const name = 'a binding goes on from its progress, and links wait for the last upgrade'
const released = releasedCheckout('e58665c8')

async function upgrade({ use, dir }) {
  const { createPeer: createOld } = await import(pathToFileURL(join(released.path, 'node/index.ts')).href)
  const start = async (create, options) => {
    const peer = await create({ discover: false, ...options })
    use(() => peer.close())
    return peer
  }
  const data = dir()
  const old = await start(createOld, { data })
  await old.log('orders').create()
  await old.queue('jobs', { engine: 'log' }).stats()
  await old.log('orders').bind({ queue: 'jobs' })
  const pass = async (peer, values) => {
    for (const value of values) await peer.log('orders').append(value)
    await until(async () => (await peer.queue('jobs').stats()).records >= values.length, 30_000, 'they have arrived')
    assert.equal(valuesOf(await drain(peer, 'jobs', 2_000)), values)
  }
  await pass(old, numbers(5))

  const linkListen = ['/ip4/127.0.0.1/tcp/0/ws']
  const next = await start(createPeer, { data: dir(), linkListen, join: (await old.status()).addresses })
  await until(async () => (await next.logs()).length > 0, 30_000, 'the new peer knows the log')
  await pass(next, numbers(5, 5))
  const flows = { in: ['log:orders'] }
  for (const refused of [() => next.links.invite('shop', flows), () => next.subjects().bindLog('orders', 'a')])
    assert.match((await refusal(refused())).message, 'upgrade')

  await old.close()
  const upgraded = await start(createPeer, { data, join: (await next.status()).addresses })
  await pass(upgraded, numbers(5, 10))
  const { invite } = await until(() => next.links.invite('shop', flows).catch(() => undefined), 30_000, 'links work')
  const site = await start(createPeer, { data: dir(), link: [invite] })
  await site.log('orders').append('from the shop')
  const [{ value }] = await next.queue('jobs').receive({ waitMs: 20_000 })
  assert.is(value, 'from the shop')
}

if ('missing' in released) test.skip(name, released.missing)
else test(name, upgrade, { deadlineMs: 180_000 })

test.run()
