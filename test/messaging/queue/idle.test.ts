/** A queue that nobody uses unloads its leader, and clients cannot tell. All times are virtual. */
import * as assert from 'uvu/assert'
import { QueueLeader } from '../../../node/messaging/lending/leader/leader.ts'
import { withMesh } from '../../cluster/claim/mesh.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('idle queues')
const minute = 60_000

function story(name, act) {
  test(name, ({ use }) => {
    const { close } = QueueLeader.prototype
    const unloaded = []
    use(() => Object.assign(QueueLeader.prototype, { close }))
    QueueLeader.prototype.close = function () {
      if (this.isCurrent) unloaded.push(this.queue.name)
      close.call(this)
    }
    return withMesh(3, ({ hosts, world }) => {
      const on = (at, call) => hosts[at].within(() => call(hosts[at].peer))
      return act({ on, world, unloaded })
    })
  })
}

story('an unloaded queue keeps its order, attempts and counts', async ({ on, world, unloaded }) => {
  for (const value of [1, 2, 3]) await on(0, (peer) => peer.queue('jobs', { keepPlace: true }).send(value))
  const [first] = await on(1, (peer) => peer.queue('jobs').receive({ waitMs: 5_000 }))
  await on(1, () => first.nack())
  for (let look = 0; look < 10; look++) {
    await world.sleep(minute / 4)
    assert.is((await on(2, (peer) => peer.inventory())).queues[0].ready, 3)
  }
  assert.equal(unloaded, ['jobs'])
  await on(2, (peer) => peer.queue('jobs').send(4))
  const records = await on(0, (peer) => peer.queue('jobs').receive({ max: 10 }))
  assert.equal(
    records.map(({ value, attempt }) => `${value}/${attempt}`),
    ['1/2', '2/1', '3/1', '4/1'],
  )
  assert.ok(records[0].fencingToken > first.fencingToken)
})

story('counts neither keep a leader loaded nor load it, and show what changes', async ({ on, world, unloaded }) => {
  const counts = async () => {
    const { ready, delayed } = await on(2, (peer) => peer.queue('jobs').stats())
    return [ready, delayed]
  }
  await on(0, (peer) => peer.queue('jobs').send(1, { delayMs: 5 * minute }))
  for (let look = 0; look < 20; look++) {
    await world.sleep(10_000)
    assert.equal(await counts(), [0, 1])
  }
  assert.equal(unloaded, ['jobs'])
  await world.sleep(101_000)
  assert.equal(await counts(), [1, 0])
  await world.sleep(2 * minute)
  await on(1, (peer) => peer.queue('jobs').send(2))
  assert.equal(await counts(), [2, 0])
})

story('a message of an unloaded queue expires in time', async ({ on, world, unloaded }) => {
  await on(0, (peer) => peer.queue('dead', { maxReceives: 0 }).stats())
  await on(0, (peer) =>
    peer.queue('jobs', { deadLetter: 'dead', keepDropped: true }).send(1, { expiresMs: 5 * minute }),
  )
  await world.sleep(5 * minute - 2_000)
  assert.ok(unloaded.includes('jobs'))
  assert.is((await on(1, (peer) => peer.queue('dead').stats())).ready, 0)
  await world.sleep(3_000)
  assert.is((await on(1, (peer) => peer.queue('dead').stats())).ready, 1)
})

story('a new group on the name of an unloaded queue gets its messages', async ({ on, world, unloaded }) => {
  await on(0, (peer) => peer.queue('jobs').send(1))
  await world.sleep(2 * minute)
  assert.equal(unloaded, ['jobs'])
  const records = await on(1, (peer) => peer.topic('jobs').group('audit', { from: 'earliest' }).consume())
  assert.is((await on(1, () => records.next())).value.value, 1)
})

test.run()
