/** The `commits` workload: a worker on each peer turns each order into messages in two queues, in one commit. */

import { isError, type QueueRecord } from '../../../node/index.ts'
import { background } from '../../background.ts'
import type { Application } from './application.ts'
import type { CommitAttempt, Order } from './history.ts'

const outputs = ['left', 'right']

export function runCommits(app: Application): void {
  const { random, history } = app
  background(app.sendOrders(() => undefined))
  if (!app.isWorker) {
    background(app.repeat(() => commit(app, outputs, undefined)))
    return
  }
  background(
    app.consume('orders', { concurrency: random.pick([1, 5, 50]) }, async (record) => {
      await app.sleep(random.int(1, 50))
      // Some commits acknowledge nothing, and some of those send twice to one queue, which needs no journal.
      if (random.chance(0.2)) background(commit(app, random.pick([outputs, ['left', 'left']]), undefined))
      const { outcome } = await commit(app, outputs, record)
      if (outcome === 'confirmed') (history.orders[record.value] as Order).isDone = true
      if (outcome === 'refused') await app.attempt(() => record.nack())
    }),
  )
  for (const name of outputs)
    background(
      app.consume(name, { concurrency: 100 }, (record) => {
        const { received } = history.commits[record.value] as CommitAttempt
        const part = record.headers.part ?? ''
        received.set(part, (received.get(part) ?? new Set<string>()).add(record.id))
        return app.attempt(() => record.ack())
      }),
    )
}

async function commit(
  app: Application,
  queues: string[],
  input: QueueRecord<number> | undefined,
): Promise<CommitAttempt> {
  const { commits } = app.history
  const begun = { id: commits.length, peer: app.name, at: app.now, input: input?.value, queues }
  const attempt: CommitAttempt = { ...begun, outcome: 'unknown', received: new Map() }
  commits.push(attempt)
  const send = queues.map((queue, part) => ({ queue, value: attempt.id, headers: { part: String(part) } }))
  try {
    await app.peer.commit({ send, ack: input === undefined ? [] : [input] })
    attempt.outcome = 'confirmed'
    attempt.confirmedAt = app.now
  } catch (error) {
    if (!isError(error)) throw error
    if (error.code !== 'CommitUnknown') attempt.outcome = 'refused'
  }
  return attempt
}
