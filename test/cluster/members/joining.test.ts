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

test('a peer whose cluster is down warns before it confirms, until it has joined', () =>
  withMesh(1, async ({ hosts: [server], add, until }) => {
    await server.stop()
    const app = await add({ ephemeral: true, join: [server] })
    assert.is((await on(app, (peer) => peer.topic('news').publish(1))).copies, 0)
    assert.match((await troublesOf(app.peer))[0].reason, server.address)
    const second = await add({ ephemeral: true, join: [app] })
    await on(second, (peer) => peer.topic('other').publish(1))
    assert.match((await troublesOf(second.peer))[0].reason, 'have not met the cluster either')
    await server.start()
    await until(async () => (await server.peer.topics())[0]?.records === 1)
    assert.equal(await troublesOf(app.peer), [])
  }))

for (const options of [{ ephemeral: true }, { role: 'guest' }])
  test(`with neverAlone, a peer with ${JSON.stringify(options)} confirms nothing before it has joined`, () =>
    withMesh(1, async ({ hosts: [server], add }) => {
      await server.stop()
      const app = await add({ ...options, neverAlone: true, join: [server] })
      assert.match((await refusal(on(app, (peer) => peer.topic('news').publish(1)))).message, 'still joining')
    }))

test("applications do not take their cluster for diskless while a server's card is on its way", () => {
  const cards = [{ isJoining: true }, { isJoining: true }]
  const views = cards.map(() => ({ exist: false, isAnswered: false, knowsFriends: true }))
  const apps = views.map((view, at) => {
    const announceJoined = () => delete cards[at].isJoining
    return new Joining({
      clock: { now: () => 0 },
      disks: view,
      presence: { size: 1, self: () => cards[at], cards: () => [cards[1 - at]], announceJoined },
      isAnswered: () => view.isAnswered,
      knowsFriends: () => view.knowsFriends,
      joins: () => [{ state: 'trying' }],
    })
  })
  const statesAfter = (at, change) => {
    Object.assign(views[at], change)
    for (const app of apps) app.update()
    return apps.map(({ state }) => state)
  }
  // The second application has reached the first, which then reaches a server.
  assert.equal(statesAfter(1, { isAnswered: true }), ['trying', 'trying'])
  assert.equal(statesAfter(0, { isAnswered: true, knowsFriends: false }), ['trying', 'trying'])
  assert.equal(statesAfter(0, { exist: true, knowsFriends: true }), ['joined', 'trying'])
  assert.equal(statesAfter(1, { exist: true }), ['joined', 'joined'])
})

test.run()
