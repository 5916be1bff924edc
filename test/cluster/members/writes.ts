/** One write of each kind, for the tests of what a confirmation means. The peers are those of `simulate()`. */
import * as assert from 'uvu/assert'
import { createQueue } from '../../helper/queue.ts'
import { refusal } from '../../helper/refusal.ts'

export async function setUp(peer) {
  await peer.log('ledger', { partitions: 2 }).create()
  await peer.exchange('orders', { type: 'fanout' })
  await createQueue(peer.queue('jobs'))
  await peer.queue('routed').bind('orders')
}

const writesOf = (peer, value) => [
  peer.publish('news', value),
  ...[0, 1].map((partition) => peer.log('ledger').append(value, { partition })),
  peer.queue('jobs').send(value),
  peer.exchange('orders', { type: 'fanout' }).then((orders) => orders.publish(value)),
]

/** Waits for all writes, even if one fails. */
export async function write(peer, value) {
  for (const outcome of await Promise.allSettled(writesOf(peer, value)))
    if (outcome.status === 'rejected') throw outcome.reason
}

/** Resolves with the errors. */
export async function assertWaits(peer) {
  const errors = await Promise.all(writesOf(peer, 'unconfirmed').map(refusal))
  for (const { code, message } of errors) assert.match(code, /ConfirmTimeout|NoMajority/, message)
  return errors
}

/** Consumes the queues. */
export async function assertHas(peer, values) {
  const found = { news: (await peer.read('news')).map(({ value }) => value) }
  for (const partition of [0, 1]) {
    const { offset } = await peer.log('ledger').append('end', { partition })
    found[partition] = []
    for await (const record of peer.log('ledger').read({ from: 'earliest', partition })) {
      found[partition].push(record.value)
      if (record.offset === offset) break
    }
  }
  for (const name of ['jobs', 'routed']) {
    found[name] = []
    for (;;) {
      const some = await peer.queue(name).receive({ max: 10, waitMs: 15_000 })
      if (some.length === 0) break
      found[name].push(...some.map(({ value }) => value))
      await Promise.all(some.map((message) => message.ack()))
    }
  }
  for (const [name, got] of Object.entries(found))
    assert.equal(
      values.filter((value) => !got.includes(value)),
      [],
      `missing in ${name}`,
    )
}
