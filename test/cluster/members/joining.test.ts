/** A peer in memory that does not reach the cluster in `join`. */

import * as assert from 'uvu/assert'
import { Joining } from '../../../node/cluster/members/joining.ts'
import { addressesOf, peerOf } from '../../helper/mesh.ts'
import { refusal } from '../../helper/refusal.ts'
import { suite } from '../../helper/suite.ts'
import { until } from '../../helper/until.ts'
import { on, withMesh } from '../claim/mesh.ts'

const test = suite('members')
const troublesOf = async (peer) => (await peer.status()).troubles.filter(({ type }) => type === 'not-joined')

test(
  'without the right secret, every kind of publish fails and names the cause',
  async ({ use, dir }) => {
    const warnings = []
    const onWarning = ({ message }) => warnings.push(message)
    process.on('warning', onWarning)
    use(() => process.off('warning', onWarning))
    const server = await peerOf(use, { mesh: 'old', data: dir() })
    await server.secret.rotate()
    const join = await addressesOf(server)
    const tryWith = async (mesh) => {
      const app = await peerOf(use, { join, mesh })
      // Another application with the same mistake is no cluster.
      await peerOf(use, { mesh, join: await addressesOf(app) })
      const sends = () => [app.queue('jobs').send(1), app.topic('news').publish(1), app.subjects().publish('a', 1)]
      for (const _ of ['while joining', 'afterwards'])
        for (const { code, message } of await Promise.all(sends().map((send) => refusal(send)))) {
          assert.is(code, 'JoinRefused', `${mesh}: ${message}`)
          assert.match(message, mesh === undefined ? 'GRAPEVINE_MESH' : 'current cluster secret')
        }
    }
    await Promise.all([undefined, 'wrong', 'old'].map(tryWith))
    await until(() => warnings.filter((text) => text.includes('publishes fail')).length === 3)
  },
  { deadlineMs: 60_000 },
)

test('a peer whose cluster is down says so, and confirms nothing until it has joined', () =>
  withMesh(1, async ({ hosts: [server], add, until }) => {
    await server.stop()
    const app = await add({ ephemeral: true, join: [server] })
    const publish = (host, topic) => on(host, (peer) => peer.topic(topic).publish(1))
    assert.match((await refusal(publish(app, 'news'))).message, 'still joining')
    assert.match((await troublesOf(app.peer))[0].reason, server.address)
    const second = await add({ ephemeral: true, join: [app] })
    assert.match((await refusal(publish(second, 'other'))).message, 'still joining')
    await server.start()
    await until(async () => (await troublesOf(app.peer)).length === 0)
    assert.is((await publish(second, 'other')).copies, 1)
  }))

test('a guest confirms nothing before it has joined', () =>
  withMesh(1, async ({ hosts: [server], add }) => {
    await server.stop()
    const app = await add({ role: 'guest', join: [server] })
    assert.match((await refusal(on(app, (peer) => peer.topic('news').publish(1)))).message, 'still joining')
  }))

test("applications do not take their cluster for diskless while a server's card is on its way", () => {
  const cards = [0, 1].map(() => ({ role: 'peer', storage: 'memory', joining: 'seeking' }))
  const views = cards.map(() => ({ isAnswered: false, knowsFriends: true, servers: [] }))
  const apps = views.map((view, at) => {
    const setJoining = (joining) => Object.assign(cards[at], { joining })
    const disks = { exist: false, has: () => false }
    view.disks = disks
    const members = { disks, entries: { isFounded: () => false }, cards: () => cards, onAdmitted: setJoining }
    return new Joining({
      clock: { now: () => 0 },
      members,
      presence: { size: 1, self: () => cards[at], cards: () => [cards[1 - at], ...view.servers], setJoining },
      isAnswered: () => view.isAnswered,
      knowsFriends: () => view.knowsFriends,
      list: () => ({ others: [{ state: 'trying' }], hasSelf: false, resolved: 0 }),
    })
  })
  for (const app of apps) app.start()
  const statesAfter = (at, change) => {
    Object.assign(views[at], change)
    for (const app of apps) app.update()
    return apps.map(({ state }) => state)
  }
  const servers = [{ role: 'peer', storage: 'disk' }]
  // The second application has reached the first, which then reaches a server.
  assert.equal(statesAfter(1, { isAnswered: true }), ['trying', 'trying'])
  assert.equal(statesAfter(0, { isAnswered: true, knowsFriends: false }), ['trying', 'trying'])
  // An application that has met a disk announces that together with its admission.
  for (const { disks } of views) disks.exist = true
  assert.equal(statesAfter(0, { servers }), ['joined', 'trying'])
  assert.equal(statesAfter(1, { servers }), ['joined', 'joined'])
})

test.run()
