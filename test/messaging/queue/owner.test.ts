/** Only a queue's leader says whether a delivery is still valid. */
import * as assert from 'uvu/assert'
import { Effects } from '../../../node/messaging/commit/effects.ts'
import { openSqs } from '../../../node/streams.ts'
import { SqsClient } from '../../../sim/workload/gateway/sqs-client.ts'
import { cutOff, on, withMesh } from '../../cluster/claim/mesh.ts'
import { faults, random, withGateways } from '../../gateway/simulated.ts'
import { codeOf } from '../../helper/mesh.ts'
import { spy } from '../../helper/spy.ts'
import { suite } from '../../helper/suite.ts'
import { scopeOf } from '../log/block-tools.ts'

const test = suite('queue')
const slow = { deadlineMs: 240_000 }
const options = { visibilityMs: 120_000 }

const send = (host, name, value) => on(host, (peer) => peer.queue(name, options).send(value))
const receive = (host, name, waitMs = 20_000) => on(host, (peer) => peer.queue(name).receive({ max: 10, waitMs }))

/** Commits as a gateway does, which asks no leader before the commit. */
function commit(host, result, acks) {
  const envelope = { routes: ['results'], headers: {}, rank: 0 }
  const sends = result === undefined ? [] : [{ envelope, body: Buffer.from(JSON.stringify(result)) }]
  return on(host, (peer) => scopeOf(peer).commit({ sends, acks }))
}

async function takeResults(host) {
  const records = await receive(host, 'results', 2_000)
  await on(host, () => Promise.all(records.map((record) => record.ack())))
  return records.map(({ value }) => value)
}

function withResults(story) {
  return withMesh(3, async (tools) => {
    await send(tools.hosts[0], 'results', 'first')
    await takeResults(tools.hosts[0])
    await story(tools)
  })
}

test(
  'a commit is aborted if another worker has taken its message during a pause',
  () =>
    withResults(async ({ world, hosts: [a, b] }) => {
      for (const result of ['by a', undefined]) {
        await send(b, 'orders', 7)
        await send(b, 'stock', 8)
        const held = await receive(a, 'orders')
        // The message of the first queue is reserved before the second queue refuses.
        const others = result === undefined ? [] : await receive(a, 'stock')
        a.pause()
        await commit(b, 'by b', await receive(b, 'orders'))
        a.resume()
        assert.is(await codeOf(commit(a, result, [...others, ...held])), 'TransactionAborted')
        await world.sleep(10_000)
        assert.equal(await takeResults(b), ['by b'])
        const left = await receive(b, 'stock')
        assert.equal(
          left.map(({ value }) => value),
          [8],
        )
        await on(b, () => left[0].ack())
      }
    }),
  slow,
)

for (const [state, begin] of Object.entries(faults))
  test(
    `a message has one result, at whichever moment of its commit the worker's peer is ${state}`,
    () =>
      withResults(async ({ world, hosts }) => {
        const winners = new Set()
        for (const [turn, afterMs] of [0, 15, 30, 50, 80, 200].entries()) {
          const [a, b] = [hosts[turn % 3], hosts[(turn + 1) % 3]]
          await send(b, 'orders', turn)
          const committing = codeOf(commit(a, 'by a', await receive(a, 'orders')))
          await world.sleep(afterMs)
          const end = begin(world, a)
          const again = await receive(b, 'orders', 12_000)
          if (again.length > 0) await commit(b, 'by b', again)
          end()
          const winner = again.length > 0 ? 'by b' : 'by a'
          const untrue = winner === 'by a' ? 'TransactionAborted' : 'none'
          assert.is.not(await committing, untrue, `after ${afterMs} ms, the result is ${winner}`)
          await world.sleep(20_000)
          assert.equal(await takeResults(b), [winner], `after ${afterMs} ms`)
          assert.is((await on(b, (peer) => peer.queue('orders').stats())).records, 0)
          winners.add(winner)
        }
        assert.is(winners.size, 2)
      }),
    slow,
  )

test(
  'a commit is not reported as aborted if another peer has finished it before its author reached the leader',
  ({ use }) =>
    withResults(async ({ world, hosts: [a, b] }) => {
      await send(b, 'orders', 7)
      const { reserve } = Effects.prototype
      const spied = spy(use, Effects.prototype, 'reserve', async function (...given) {
        spied.restore()
        cutOff(world, a)
        await world.sleep(20_000)
        cutOff(world)
        await world.sleep(5_000)
        return a.within(() => reserve.apply(this, given))
      })
      assert.is(await codeOf(commit(a, 'by a', await receive(a, 'orders'))), 'CommitUnknown')
      assert.equal(await takeResults(b), ['by a'])
    }),
  slow,
)

test(
  'a message that waited on a paused peer is marked if later messages have overtaken it',
  () =>
    withMesh(3, async ({ world, hosts }) => {
      await send(hosts[0], 'steps', 0)
      await on(hosts[0], async (peer) => (await peer.queue('steps').receive({ waitMs: 5_000 }))[0].ack())
      const [stop, paused, other] = [new AbortController(), hosts[2], hosts[0]]
      const waiting = on(paused, (peer) =>
        peer.queue('steps').consume({ signal: stop.signal })[Symbol.asyncIterator]().next(),
      )
      await world.sleep(1_000)
      paused.pause()
      for (const step of [1, 2, 3]) await send(other, 'steps', step)
      const early = await receive(other, 'steps')
      await world.sleep(2_500)
      paused.within(() => stop.abort())
      paused.resume()
      await codeOf(waiting)
      const seen = [...early, ...(await receive(other, 'steps'))]
      assert.equal(
        seen.map(({ value, attempt, isOvertaken }) => [value, attempt, isOvertaken]),
        [
          [2, 1, false],
          [3, 1, false],
          [1, 1, true],
        ],
      )
      // Messages that return together, behind the last message that was seen, have not lost their place.
      for (const step of [4, 5]) await send(other, 'steps', step)
      for (const record of await receive(other, 'steps')) other.within(() => record.returnUnused())
      assert.equal(
        (await receive(other, 'steps')).map(({ isOvertaken }) => isOvertaken),
        [false, false],
      )
    }),
  slow,
)

test(
  'a FIFO handle that has expired deletes nothing through a peer that was cut off',
  () =>
    withGateways(openSqs, async ({ world, brokers }) => {
      const [a, , c] = brokers.map(({ host, accept }) => {
        const client = new SqsClient(accept, random)
        return (action, input) => host.within(() => client.call(action, { QueueUrl: 'steps.fifo', ...input }))
      })
      await a('CreateQueue', { QueueName: 'steps.fifo', Attributes: { FifoQueue: 'true', VisibilityTimeout: '900' } })
      const receiveOne = async () => (await a('ReceiveMessage', { WaitTimeSeconds: 20 })).Messages[0]
      const next = async (MessageBody) => {
        await a('SendMessage', { MessageBody, MessageGroupId: 'one', MessageDeduplicationId: MessageBody })
        return { ReceiptHandle: (await receiveOne()).ReceiptHandle }
      }
      await c('DeleteMessage', await next('prompt'))
      const handle = await next('late')
      await world.sleep(1_000)
      cutOff(world, brokers[2].host)
      await a('ChangeMessageVisibility', { ...handle, VisibilityTimeout: 1 })
      await world.sleep(4_000)
      cutOff(world)
      assert.match(await c('DeleteMessage', handle).then(() => 'deleted', String), 'expired')
      assert.is((await receiveOne()).Body, 'late')
    }),
  slow,
)

test.run()
