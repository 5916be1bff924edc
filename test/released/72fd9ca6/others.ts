/** Exchanges, schemas, schedules, commits, pushes, links and users. */
import { once } from 'node:events'
import { createServer } from 'node:http'
import { text } from 'node:stream/consumers'
import amqplib from 'amqplib'
import * as assert from 'uvu/assert'
import { load } from '../56184942/uses.ts'
import { dayMs, receive, type Scene, settles, sorted, valuesIn, writerHost } from './scene.ts'

const bindings = {
  direct: { route: 'eu.a' },
  topic: { route: 'eu.*' },
  fanout: {},
  headers: { headers: { size: 'large' } },
  'consistent-hash': { route: '1' },
}
const pushUrl = `http://${writerHost}:14730/hook`
const pushSecret = `whsec_${Buffer.alloc(24, 7).toString('base64')}`

export const otherScenes: Record<string, Scene> = {
  exchanges: {
    async write({ peer }) {
      for (const [type, options] of Object.entries(bindings)) {
        await peer.exchange(`by-${type}`, { type })
        await peer.queue('routed').bind(`by-${type}`, options)
      }
    },
    async read({ peer }) {
      for (const type of Object.keys(bindings))
        await (await peer.exchange(`by-${type}`)).publish(type, { route: 'eu.a', headers: { size: 'large' } })
      assert.equal(sorted(valuesIn(await receive(peer.queue('routed'), 5))), sorted(Object.keys(bindings)))
    },
  },
  namespace: {
    async write({ peer }) {
      await peer.namespaces.create('branch')
      await peer.users.setQuota('branch', { maxQueues: 7 })
      await peer.namespace('branch').queue('jobs').send('waiting')
    },
    async read({ peer }) {
      assert.is((await peer.users.quotas()).branch.maxQueues, 7)
      assert.equal(valuesIn(await receive(peer.namespace('branch').queue('jobs'), 1)), ['waiting'])
    },
  },
  'required-schema': {
    async write({ peer }) {
      const schema = { type: 'record', name: 'Parcel', fields: [{ name: 'id', type: 'int' }] }
      await peer.schemas().register('typed-value', { format: 'avro', schema })
      await peer.schemas().setRequired('typed', true, { json: 'accept' })
    },
    async read({ peer }) {
      await peer.topic('typed').publish({ id: 1 })
      assert.is(
        await peer
          .topic('typed')
          .publish({ id: 'two' })
          .catch(({ code }) => code),
        'SchemaViolation',
      )
    },
  },
  schedules: {
    async write({ peer, notes }) {
      await peer.schedules.cancel(await peer.schedules.add({ queue: 'ticks', value: 'cancelled' }, { delayMs: 50_000 }))
      notes.yearly = await peer.schedules.add({ queue: 'ticks', value: 'yearly' }, { cron: '0 0 29 2 *' })
    },
    async hold({ peer, notes }) {
      const daily = { delayMs: 30_000, periodMs: dayMs, repeat: -1 }
      notes.daily = await peer.schedules.add({ queue: 'ticks', value: 'daily' }, daily)
    },
    async read({ peer, notes }) {
      assert.equal(valuesIn(await receive(peer.queue('ticks'), 1)), ['daily'])
      for (const id of [notes.daily, notes.yearly]) assert.ok(await peer.schedules.cancel(id))
      await settles(() => peer.queue('ticks').stats(), { records: 0 })
    },
  },
  'open-commit': {
    write: ({ peer }) => peer.queue('commit-input').send('input'),
    /** The commit stops when it is in the journal, before any of it is applied. */
    async hold({ peer, checkout }) {
      const ack = await peer.queue('commit-input').receive({ waitMs: 20_000 })
      const { Effects } = await load(checkout, 'messaging/commit/effects')
      const send = ['commit-left', 'commit-right'].map((queue) => ({ queue, value: 'committed' }))
      await new Promise((resolve, reject) => {
        Effects.prototype.reserve = () => new Promise(() => resolve(undefined))
        peer.commit({ send, ack }).catch(reject)
      })
    },
    async read({ peer }) {
      for (const name of ['commit-left', 'commit-right'])
        assert.equal(valuesIn(await receive(peer.queue(name), 1)), ['committed'])
      for (const name of ['commit-input', 'commit-left', 'commit-right'])
        await settles(() => peer.queue(name).stats(), { records: 0 })
    },
  },
  push: {
    async write({ peer }) {
      await peer.queue('hooks').push(pushUrl, { secret: pushSecret, concurrency: 3 })
      await peer.queue('hooks').configure({ paused: true })
      await peer.queue('hooks').send('waiting')
    },
    async read({ peer, use }) {
      await settles(() => peer.queue('hooks').pushStatus(), { url: pushUrl, concurrency: 3 })
      const server = createServer().listen(0, '127.0.0.1')
      use(() => void server.close().closeAllConnections())
      await once(server, 'listening')
      const requested = once(server, 'request')
      const { secret } = await peer.queue('hooks').push(`http://127.0.0.1:${server.address().port}/`)
      assert.is(secret, pushSecret)
      await peer.queue('hooks').configure({ paused: false })
      const [request, response] = await requested
      assert.is(await text(request), '"waiting"')
      response.end()
    },
  },
  link: {
    async write({ peer, startSite }) {
      const { invite } = await peer.links.invite('shop', { in: ['queue:takings'], out: ['queue:deliveries'] })
      const site = await startSite(invite)
      await site.queue('takings', { engine: 'log' }).send('arrived')
      await settles(() => peer.queue('takings', { engine: 'log' }).stats(), { records: 1 })
      await site.close()
      await peer.queue('deliveries', { engine: 'log' }).send('waiting')
    },
    async read({ peer, startSite }) {
      const [{ name, role, flows }] = await peer.links.list()
      assert.equal(
        [name, role, sorted(flows.map(({ flow }) => flow))],
        ['shop', 'hub', ['queue:deliveries', 'queue:takings']],
      )
      assert.equal(valuesIn(await receive(peer.queue('takings'), 1)), ['arrived'])
      const site = await startSite((await peer.links.invite('shop')).invite)
      assert.equal(valuesIn(await receive(site.queue('deliveries'), 1)), ['waiting'])
    },
  },
}

/** With users, clients must log in, so this scene is written last. */
export const userScene: Scene = {
  async write({ peer }) {
    await peer.users.add('ann', { password: 'wonderland', sqs: true })
    await peer.users.setRights('ann', '/', { configure: '^ann', write: '.*', read: '.*' })
    await peer.users.add('gone', { password: 'removed' })
    await peer.users.remove('gone')
  },
  async read({ peer, checkout }) {
    const [{ name, sqs, rights }, ...others] = await peer.users.list()
    assert.equal([name, sqs, rights[0].configure, others], ['ann', true, '^ann', []])
    await using server = await (await load(checkout, 'amqp')).serveAmqp({ peer, listen: '127.0.0.1:0' })
    const logIn = (login: string) => amqplib.connect(`amqp://${login}@${server.address}`).then((open) => open.close())
    await logIn('ann:wonderland')
    assert.match(await logIn('ann:wrong').catch(String), /ACCESS.REFUSED/)
  },
}
