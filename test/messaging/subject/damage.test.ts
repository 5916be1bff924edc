/** A peer whose disk was damaged must not act on the part of a log that it can still read. */
import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import * as assert from 'uvu/assert'
import { acquainted, addressesOf, codeOf, peerOf, take, valuesOf } from '../../helper/mesh.ts'
import { suite } from '../../helper/suite.ts'
import { until } from '../../helper/until.ts'

const test = suite('subject')
const slow = { deadlineMs: 90_000 }

/**
 * Leaves a durable subscriber that has acknowledged every message but `held`. Restarts one of two peers alone, after
 * flipping a bit in `text` in the topic with this prefix.
 */
async function damagedPeerOf({ use, dir }, prefix: string, text: string) {
  const [good, bad] = [dir(), dir()]
  const healthy = await peerOf(use, { data: good })
  const first = await peerOf(use, { data: bad, join: await addressesOf(healthy) })
  await acquainted([healthy, first])
  const subscription = first.subjects().subscribe('#', { name: 'audit' })
  await subscription.ready
  for (const value of ['one', 'held', 'two', 'three']) {
    await first.subjects().publish('t', value)
    const [message] = await take(subscription, 1)
    if (value !== 'held') await message.ack()
  }
  await subscription.close()
  // The peer that stops last may go on alone.
  await healthy.close()
  await first.close()
  const topics = join(bad, 'topics')
  const folder = join(
    topics,
    readdirSync(topics).find((name) => name.includes(prefix)),
  )
  const path = join(
    folder,
    readdirSync(folder).find((name) => name.endsWith('.seg')),
  )
  const bytes = readFileSync(path)
  bytes[bytes.indexOf(text)] ^= 1
  writeFileSync(path, bytes)
  const peer = await peerOf(use, { data: bad })
  return { peer, startHealthy: async () => peerOf(use, { data: good, join: await addressesOf(peer) }) }
}

test(
  'a session is refused while the log of sessions waits for a repair, and then continues where it was',
  async (tools) => {
    const { peer, startHealthy } = await damagedPeerOf(tools, 'sessions', '"filters"')
    const open = () => tools.use(peer.subjects().subscribe('#', { name: 'audit' }))
    assert.is(await codeOf(open().ready), 'ReadTimeout')
    await startHealthy()
    const subscription = await until(async () => {
      const attempt = open()
      return attempt.ready.then(
        () => attempt,
        () => undefined,
      )
    }, 25_000)
    await peer.subjects().publish('t', 'end')
    assert.equal(await valuesOf(subscription, 2), ['held', 'end'])
  },
  slow,
)

test(
  'an unacknowledged message whose batch is damaged is delivered after the repair',
  async (tools) => {
    const { peer, startHealthy } = await damagedPeerOf(tools, 'subjects', '"held"')
    const subscription = tools.use(peer.subjects().subscribe('#', { name: 'audit' }))
    await subscription.ready
    await startHealthy()
    await peer.subjects().publish('t', 'end')
    assert.equal(await valuesOf(subscription, 1), ['held'])
  },
  slow,
)

test.run()
