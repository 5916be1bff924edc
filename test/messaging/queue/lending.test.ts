/** Who gets a message, for how long, and what a crash of its consumer costs. */
import * as assert from 'uvu/assert'
import { openSqs } from '../../../node/streams.ts'
import { simulate } from '../../../sim/index.ts'
import { SqsClient } from '../../../sim/workload/gateway/sqs-client.ts'
import { cutOff } from '../../cluster/claim/mesh.ts'
import { random, withGateways } from '../../gateway/simulated.ts'
import { suite } from '../../helper/suite.ts'
import { range, sorted, valuesOf } from './jobs.ts'

const test = suite('lending')

const send = (peer, value) => peer.topic('jobs').publish(value)
const kinds = {
  'a queue': (peer, options) => peer.queue('jobs', options),
  'a group': (peer, options) => peer.topic('jobs').group('work', { from: 'earliest', ...options }),
  'a group on a pattern': (peer, options) => peer.topic('*').group('work', { from: 'earliest', ...options }),
}

for (const [kind, open] of Object.entries(kinds)) {
  for (const poison of [[0], [2, 3, 4]])
    test(`in ${kind}, the messages ${poison} that crash their worker become dead letters alone`, () =>
      simulate({ peers: 3 }, async (world) => {
        const [sender, worker] = world.peers
        for (const value of range(10)) await send(sender, value)
        const done = []
        let crashes = 0
        worker.run(async (peer) => {
          for await (const job of open(peer, { maxReceives: 2 }).consume({ concurrency: 10 })) {
            await world.sleep(300)
            if (poison.includes(job.value)) await new Promise(() => crashes++)
            await job.ack()
            done.push(job.value)
          }
        })
        const dead = async () => sorted(valuesOf(await sender.queue('jobs.dead').browse()))
        for (let restarts = 0; done.length + (await dead()).length < 10; await world.sleep(100)) {
          if (crashes === restarts) continue
          restarts++
          await worker.restart()
        }
        assert.equal(await dead(), poison)
      }))

  test(`in ${kind}, a worker that needs seven seconds for each message processes it once`, () =>
    simulate({ peers: 1 }, async (world) => {
      const [a] = world.peers
      for (const value of range(10)) await send(a, value)
      const runs = []
      for await (const job of open(a, {}).consume({ concurrency: 16 })) {
        await world.sleep(7_000)
        await job.ack()
        if (runs.push([job.value, job.attempt]) === 10) break
      }
      assert.equal(
        runs,
        range(10).map((value) => [value, 1]),
      )
    }))

  test(`in ${kind}, idle consumers on three peers take turns`, () =>
    simulate({ peers: 3 }, async (world) => {
      const counts = [0, 0, 0]
      await send(world.peers[0], 'first')
      for (const [at, one] of world.peers.entries())
        one.run(async (peer) => {
          for await (const job of open(peer, {}).consume({ concurrency: 10 })) {
            if (job.value !== 'first') counts[at]++
            await job.ack()
          }
        })
      await world.sleep(20_000)
      // The pauses are longer than a request waits at the leader.
      for (const value of range(30))
        await Promise.all([send(world.peers[0], value), world.sleep(value < 24 ? 200 : 25_000)])
      assert.equal(counts, [10, 10, 10])
    }))
}

test('an SQS job does not go to both sides of a partition', () =>
  withGateways(openSqs, async ({ world, brokers }) => {
    const calls = brokers.map(({ host, accept }) => {
      const client = new SqsClient(accept, random)
      return (action, input) => host.within(() => client.call(action, { QueueUrl: 'jobs', ...input }))
    })
    await calls[0]('CreateQueue', { QueueName: 'jobs', Attributes: { VisibilityTimeout: '3600' } })
    for (const [at, { host }] of brokers.entries()) {
      const jobs = range(10, 10 * at)
      for (const job of jobs) await calls[at]('SendMessage', { MessageBody: String(job) })
      cutOff(world, host)
      const received = []
      const poll = async (call) => {
        for (const end = world.time.now() + 30_000; world.time.now() < end; await world.sleep(500)) {
          const answer = await call('ReceiveMessage', { WaitTimeSeconds: 3, MaxNumberOfMessages: 10 }).catch(() => ({}))
          received.push(...(answer.Messages ?? []).map(({ Body }) => Number(Body)))
        }
      }
      await Promise.all(calls.map(poll))
      assert.equal(sorted(received), jobs)
      cutOff(world)
      await world.sleep(20_000)
    }
  }))

test('`why` finds a waiting message and a dead letter by the id that `browse` shows', () =>
  simulate({ peers: 3 }, async (world) => {
    const [a, b] = world.peers
    for (const value of ['bad', 'waiting']) await a.queue('jobs').send(value)
    await (await a.queue('jobs').receive())[0].reject()
    await world.sleep(2_000)
    for (const name of ['jobs', 'jobs.dead']) {
      const [{ id }] = await a.queue(name).browse()
      assert.is.not((await b.why(id)).length, 0, name)
    }
  }))

test('a peer that drains completes the sends that are still creating their queues', () =>
  simulate({ peers: 3 }, async ({ peers: [a, b] }) => {
    const sending = Promise.all(range(3).map((value) => a.queue('jobs').send(value)))
    await a.drain()
    await a.close()
    await sending
    assert.equal(valuesOf(await b.queue('jobs').browse()), range(3))
  }))

test.run()
