/** A cluster with filled quorum and FIFO queues is upgraded while clients send, and its queues then move to logs. */
import { join } from 'node:path'
import * as assert from 'uvu/assert'
import { freePort } from '../../../sim/bench/systems/daemon.ts'
import { Neighbourhood, ok } from '../../../sim/real/chaos/neighbourhood.ts'
import { suite } from '../../helper/suite.ts'
import { until } from '../../helper/until.ts'
import { fifo, quorum, startTraffic, TrafficLedger } from '../../process/queue-traffic.ts'
import { releasedCheckout } from '../checkout.ts'

const test = suite('released queues')
const name = 'quorum and FIFO queues of 0.2.0 lose nothing in an upgrade, or in a migration with a kill'
const released = releasedCheckout('56184942')
const patienceMs = 120_000

async function upgrade(tools): Promise<void> {
  const [state, ledger] = [{ isSending: true, isReceiving: false, isOver: false }, new TrafficLedger()]
  const [before, after] = [new Neighbourhood(tools, join(released.path, 'cli/main.ts')), new Neighbourhood(tools)]
  after.folderOf = (peer) => before.folderOf(peer)
  const local = async () => `127.0.0.1:${await freePort()}`
  const placeOf = async () => ({
    amqp: await local(),
    sqs: await local(),
    mesh: `/ip4/127.0.0.1/tcp/${await freePort()}`,
  })
  const places = await Promise.all([0, 1, 2].map(placeOf))
  const up = (version, at) => {
    const { amqp, sqs, mesh } = places[at]
    const cluster = ['--mesh', 'upgrade', '--no-discovery', ...places.flatMap((each) => ['--join', each.mesh])]
    return version.up(`peer-${at}`, [...cluster, '--listen', mesh, '--serve', `amqp=${amqp},sqs=${sqs}`])
  }
  const peers = await Promise.all(places.map((_, at) => up(before, at)))
  for (const { client } of peers) await until(async () => (await client.friends()).length === 2, patienceMs)
  void startTraffic(
    places.map(({ amqp, sqs }) => ({ amqp: `amqp://${amqp}`, sqs: `http://${sqs}` })),
    state,
    ledger.add,
  )
  tools.use(() => Object.assign(state, { isOver: true, isSending: false }))
  await until(ledger.sendsMore(), patienceMs, 'the clients send')
  const backlog = Array.from({ length: 10_000 }, (_, n) => `${quorum}/backlog/${n}`)
  await peers[0].client.topic(quorum, { codec: 'text' }).publishMany(backlog.map((value) => ({ value })))
  for (const id of backlog) ledger.confirmed.add(id)

  for (const at of peers.keys()) {
    await peers[at].stop()
    peers[at] = await up(after, at)
    await until(ledger.sendsMore(), patienceMs, `the clients send after upgrade ${at + 1}`)
  }
  const [first] = peers
  for (const { client } of peers) await until(async () => (await client.friends()).length === 2, patienceMs)
  assert.match(String((await first.run(['doctor'])).stdout), `migrate ${quorum}`)
  const queues = [first.client.queue(quorum), first.client.queue(fifo, { fifo: true })]
  await Promise.all(queues.map((queue) => queue.stepMigration()))
  await first.kill()
  peers[0] = await up(after, 0)
  for (const queue of [quorum, fifo]) await ok(peers[1].run(['queue', 'migrate', queue]))
  const engines = (await peers[2].client.queues()).map(({ settings }) => settings.engine)
  assert.equal(engines, ['log', 'log'])

  await until(ledger.sendsMore(), patienceMs, 'the clients send after the migration')
  Object.assign(state, { isSending: false, isReceiving: true })
  await until(ledger.receivesAll(), patienceMs, 'all confirmed messages arrive')
  assert.equal(ledger.wrong, [])
}

if ('missing' in released) test.skip(name, released.missing)
else test(name, upgrade, { deadlineMs: 400_000 })

test.run()
