/** Another program fills one disk, and then all three, while each peer sends and works. GRAPEVINE_SEEDS adds seeds. */
import * as assert from 'uvu/assert'
import { simulate } from '../../sim/index.ts'
import { suite } from '../helper/suite.ts'

const test = suite('sim')
const [first, last = first] = (process.env.GRAPEVINE_SEEDS ?? '1').split('-').map(Number)

async function story(world, options) {
  const [confirmed, received, refusals] = [new Set(), new Set(), new Set()]
  const state = { isSending: true, isWorking: true, sent: 0 }
  const queueOf = (peer) => peer.queue('jobs', { ...options, visibilityMs: 10_000 })
  const send = async (peer, name) => {
    const id = state.sent++
    const sending = queueOf(peer).send({ id, filler: 'x'.repeat(200) }, options.fifo && { groupId: `g${id % 5}` })
    await sending.then(
      () => confirmed.add(id),
      ({ code }) => refusals.add(`${name} ${code}`),
    )
  }
  const work = async (peer) => {
    for (const message of await queueOf(peer).receive({ max: 10, waitMs: 1_000 })) {
      received.add(message.value.id)
      await message.ack()
    }
  }
  const drains = (what) => world.until(() => confirmed.isSubsetOf(received), { what })
  const confirms = (what, count = confirmed.size + 30) => world.until(() => confirmed.size >= count, { what })
  const [one, ...others] = world.peers.toSorted(() => world.random() - 0.5)
  await send(one, one.name)
  for (const each of world.peers) {
    each.run(async (peer) => {
      for (; ; await world.sleep(100)) if (state.isSending) await send(peer, each.name)
    })
    each.run(async (peer) => {
      for (; ; await world.sleep(20)) if (state.isWorking) await work(peer)
    })
  }
  await confirms('the start')
  await one.fillDisk()
  await confirms('sending beside one full disk')
  state.isSending = false
  await drains('draining beside one full disk')
  assert.equal([...refusals], [`${one.name} StorageFull`])
  Object.assign(state, { isSending: true, isWorking: false })
  await world.until(() => confirmed.difference(received).size > 50, { what: 'a backlog' })
  for (const peer of others) await world.sleep(500 * world.random()).then(() => peer.fillDisk())
  await world.until(() => others.every(({ name }) => refusals.has(`${name} StorageFull`)), { what: 'refusals' })
  state.isWorking = true
  await drains('draining on three full disks')
  for (const peer of world.peers) await peer.freeDisk()
  await confirms('sending with room')
  state.isSending = false
  await drains('draining with room')
}

const queues = { 'a queue': {}, 'a FIFO queue': { fifo: true } }
for (const [name, options] of Object.entries(queues))
  for (let seed = first; seed <= last; seed++)
    test(
      `${name} drains on full disks, and takes messages again afterwards (seed ${seed})`,
      () => {
        const peers = Array.from({ length: 3 }, () => ({ expectPeers: 3, neverAlone: true }))
        return simulate({ peers, seed }, (world) => story(world, options))
      },
      { deadlineMs: 120_000 },
    )

test('an idle queue delivers a message that the full disk of one member refuses', () =>
  simulate({ peers: 3, seed: 1 }, async (world) => {
    const [full, sender] = world.peers
    const received = new Set()
    for (const each of world.peers)
      each.run(async (peer) => {
        for await (const message of peer.queue('jobs', { fifo: true }).consume()) {
          received.add(message.value)
          await message.ack()
        }
      })
    await world.sleep(30_000)
    await full.fillDisk()
    for (let id = 0; id < 4; id++) {
      await world.sleep(30_000)
      await sender.queue('jobs', { fifo: true }).send(id, { groupId: `g${id}` })
      await world.until(() => received.has(id), { what: `message ${id}` })
      await full.freeDisk()
      await world.sleep(30_000)
      await full.fillDisk()
    }
  }))

test.run()
