/** Workers behave alike in an embedded peer and through a client. */
import { setTimeout as sleep } from 'node:timers/promises'
import * as assert from 'uvu/assert'
import { connectPeer, FinalError, RetryAfter, startGateway } from '../../../node/index.ts'
import { codeOf, peerOf } from '../../helper/mesh.ts'
import { suite } from '../../helper/suite.ts'
import { until } from '../../helper/until.ts'

const test = suite('worker')
const kinds = {
  embedded: (use) => peerOf(use),
  async connected(use) {
    const gateway = use(await startGateway({ peer: await peerOf(use) }))
    return use(await connectPeer({ api: gateway.address, token: gateway.token }))
  },
}
const aborted = (signal) => new Promise((resolve) => signal.addEventListener('abort', () => resolve(signal.reason)))
const isEmpty = async (queue) => (await queue.stats()).records === 0

for (const [kind, open] of Object.entries(kinds)) {
  test(`${kind}: handlers run in parallel, outlast their lease, and run once`, async ({ use }) => {
    const queue = (await open(use)).queue('jobs', { visibilityMs: 1_500 })
    for (let n = 0; n < 5; n++) await queue.send(n)
    const started = []
    const gate = Promise.withResolvers()
    await using _ = queue.work(
      ({ value, attempt }) => {
        started.push(`${value}/${attempt}`)
        return gate.promise
      },
      { concurrency: 4 },
    )
    try {
      await until(() => started.length === 4)
      await sleep(2_500)
      assert.is(started.length, 4)
    } finally {
      gate.resolve()
    }
    await until(() => isEmpty(queue))
    assert.equal(started.sort(), ['0/1', '1/1', '2/1', '3/1', '4/1'])
  })

  test(`${kind}: an error is retried, a final error is not, and dead letters say why`, async ({ use }) => {
    const peer = await open(use)
    const queue = peer.queue('jobs', { maxReceives: 3 })
    const told = []
    await using _ = queue.work(
      ({ value, attempt }) => {
        throw value === 'final' ? new FinalError('no such\ncustomer') : new Error(`attempt ${attempt}`)
      },
      { backoffMs: 20, onError: (_, job) => told.push(job.value) },
    )
    await queue.send('final')
    await queue.send('flaky')
    await until(async () => (await queue.stats()).dead === 2)
    const letters = (await peer.queue('jobs.dead').browse()).map(({ value, headers }) =>
      [value, ...['reason', 'attempts', 'error'].map((name) => headers[`grapevine-dead-${name}`])].join(),
    )
    assert.equal(letters.sort(), ['final,rejected,1,no such customer', 'flaky,max-receives,3,attempt 3'])
    assert.equal(told.sort(), ['final', 'flaky', 'flaky', 'flaky'])
  })

  test(`${kind}: a Retry-After without a time is an ordinary failure, and an error in onError ends the worker`, async ({
    use,
  }) => {
    const queue = (await open(use)).queue('jobs', { backoffMs: 60_000 })
    await queue.send(1, { jobId: 'a' })
    const onError = () => assert.unreachable('the logger is broken')
    const worker = queue.work(() => Promise.reject(new RetryAfter(Number.NaN)), { onError })
    assert.match(await worker.ended.catch(String), 'the logger is broken')
    const { state, attempts } = await queue.job('a').status()
    assert.equal([state, attempts], ['delayed', 1])
  })

  test(`${kind}: a result is kept if the queue begins to keep results while the job runs`, async ({ use }) => {
    const queue = (await open(use)).queue('jobs')
    await queue.send(1, { jobId: 'a' })
    const changed = Promise.withResolvers()
    await using _ = queue.work(async () => {
      changed.resolve(await queue.configure({ keepResultsMs: 60_000 }))
      return 'done'
    })
    await changed.promise
    assert.is(await queue.job('a').result(), 'done')
  })

  test(`${kind}: a handler that hangs times out, and the next attempt runs`, async ({ use }) => {
    const queue = (await open(use)).queue('jobs', { keepResultsMs: 60_000 })
    let reason = null
    await using _ = queue.work(
      async ({ attempt, signal }) => {
        if (attempt > 1) return 'done'
        reason = await aborted(signal)
        await new Promise(() => {})
      },
      { timeoutMs: 200, backoffMs: 0 },
    )
    await queue.send(1, { jobId: 'a' })
    assert.is(await queue.job('a').result(), 'done')
    assert.is(reason.name, 'TimeoutError')
    assert.equal((await queue.job('a').status()).errors, [reason.message])
  })

  test(`${kind}: a job shows its progress and result, and is not sent twice`, async ({ use }) => {
    const queue = (await open(use)).queue('jobs', { keepResultsMs: 60_000 })
    const job = queue.job('order 7')
    assert.is(await job.status(), undefined)
    assert.is(await codeOf(job.result()), 'NoJob')
    const first = await queue.send(7, { jobId: job.id })
    assert.is((await queue.send(8, { jobId: job.id })).index, first.index)
    assert.equal(await job.status(), { id: job.id, state: 'waiting', attempts: 0, errors: [] })
    const gate = Promise.withResolvers()
    const worker = queue.work(async ({ id, value, progress }) => {
      progress({ page: 1 })
      await gate.promise
      progress({ page: 2 })
      return { id, value }
    })
    await until(async () => (await job.status()).progress?.page === 1).finally(gate.resolve)
    assert.equal(await job.result(), { id: job.id, value: 7 })
    await worker.drain()
    await queue.send(9, { jobId: job.id })
    const { state, attempts, progress } = await job.status()
    assert.equal([state, attempts, progress, await isEmpty(queue)], ['completed', 1, { page: 2 }, true])
  })

  test(`${kind}: a cancelled job aborts its handler, and gets no result`, async ({ use }) => {
    const queue = (await open(use)).queue('jobs', { keepResultsMs: 60_000 })
    await queue.send(1, { jobId: 'running' })
    await queue.send(2, { jobId: 'delayed', delayMs: 60_000 })
    const stopped = Promise.withResolvers()
    await using _ = queue.work(({ signal }) => aborted(signal).then(stopped.resolve))
    await until(async () => (await queue.job('running').status()).state === 'active')
    for (const id of ['running', 'delayed']) {
      const waiting = codeOf(queue.job(id).result())
      assert.equal([await queue.job(id).cancel(), await queue.job(id).cancel()], [true, false])
      assert.is(await waiting, 'JobFailed')
    }
    assert.is((await stopped.promise).code, 'LeaseLost')
    assert.is((await queue.job('running').status()).state, 'cancelled')
    assert.ok(await isEmpty(queue))
  })

  test(`${kind}: a retry moves only the job's own dead letter`, async ({ use }) => {
    const queue = (await open(use)).queue('jobs', { keepResultsMs: 60_000 })
    let isFixed = false
    await using _ = queue.work(({ value }) => (isFixed ? value : Promise.reject(new FinalError('broken'))))
    for (const jobId of ['other', "it's"]) await queue.send(jobId, { jobId })
    const job = queue.job("it's")
    assert.match(await job.result().catch(String), 'rejected: broken')
    await codeOf(queue.job('other').result())
    isFixed = true
    assert.is(await job.retry(), true)
    assert.is(await job.result(), "it's")
    assert.equal([await job.retry(), (await queue.stats()).dead], [false, 1])
  })

  test(`${kind}: a result that cannot be kept fails the job, unless the queue keeps none`, async ({ use }) => {
    const peer = await open(use)
    const [keeping, plain] = [peer.queue('keeping', { keepResultsMs: 60_000 }), peer.queue('plain')]
    for (const queue of [keeping, plain]) {
      await using _ = queue.work(() => 1n)
      await queue.send(1, { jobId: 'a' })
      await until(() => isEmpty(queue))
    }
    assert.match((await keeping.job('a').status()).errors[0], 'cannot be written as JSON')
    assert.is((await plain.stats()).dead, 0)
    assert.is(await codeOf(plain.job('a').result()), 'InvalidOption')
  })

  test(`${kind}: RetryAfter stops the queue, and costs no attempt`, async ({ use }) => {
    const queue = (await open(use)).queue('jobs')
    const runs = []
    for (const value of ['a', 'b']) await queue.send(value)
    await using _ = queue.work(({ value, attempt }) => {
      if (runs.push({ value, attempt, at: Date.now() }) === 1) throw new RetryAfter(700)
    })
    await until(() => runs.length === 3)
    assert.equal(
      runs.map(({ value, attempt }) => value + attempt),
      ['a1', 'a1', 'b1'],
    )
    assert.ok(runs[1].at - runs[0].at >= 690)
  })

  test(`${kind}: a drain waits for handlers, and returns their jobs when its time is up`, async ({ use }) => {
    const queue = (await open(use)).queue('jobs')
    for (const value of ['short', 'long']) await queue.send(value)
    let started = 0
    const handler = ({ value, signal }) => {
      started++
      return value === 'short' ? sleep(200) : aborted(signal)
    }
    const worker = queue.work(handler, { concurrency: 2, backoffMs: 0 })
    await until(() => started === 2)
    await queue.send('late')
    await worker.drain({ timeoutMs: 1_000 })
    await until(async () => (await queue.stats()).inFlight === 0)
    assert.equal([started, (await queue.browse()).map(({ value }) => value)], [2, ['long', 'late']])
  })

  test(`${kind}: groups on topics, patterns and logs have workers`, async ({ use }) => {
    const peer = await open(use)
    const log = peer.log('orders')
    await log.create()
    for (const value of ['good', 'bad']) await Promise.all([log.append(value), peer.topic('news.eu').publish(value)])
    const from = { from: 'earliest' }
    const groups = [peer.topic('news.eu').group('a', from), peer.topic('news.*').group('b', from), log.group('c', from)]
    for (const group of groups) {
      const done = []
      await using _ = group.work(({ value }) =>
        value === 'bad' ? Promise.reject(new FinalError('why')) : done.push(1),
      )
      const [letter] = await until(() => group.deadLetters().then((all) => all.length > 0 && all))
      await until(() => done.length === 1)
      assert.equal([letter.value, letter.headers['grapevine-dead-error']], ['bad', 'why'])
    }
  })

  test(`${kind}: a worker refuses wrong options, and fails when its queue is deleted`, async ({ use }) => {
    const queue = (await open(use)).queue('jobs')
    assert.throws(() => queue.work(() => {}, { concurency: 2 }), /not known/)
    assert.throws(() => queue.work(undefined), /handler/)
    assert.throws(() => queue.job(7), /id/)
    await queue.send(1)
    const ending = codeOf(queue.work(() => {}).ended)
    await until(() => isEmpty(queue))
    await queue.delete()
    assert.is(await ending, 'TopicDeleted')
  })
}

test.run()
