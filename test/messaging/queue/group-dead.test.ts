import * as assert from 'uvu/assert'
import type { Group, Peer } from '../../../node/base/types.ts'
import { simulate } from '../../../sim/index.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('dead letters of groups')

/** Handles so many records; those that `isBad` are refused. */
async function handle(group: Group<string>, count: number, isBad: (value: string) => boolean): Promise<string[]> {
  const had: string[] = []
  for await (const record of group.consume()) {
    had.push(record.value)
    await (isBad(record.value) ? record.nack() : record.ack())
    if (had.length === count) break
  }
  return had
}

/** A topic with two groups; `billing` has refused one of its records. */
async function withDead(peer: Peer) {
  const orders = peer.topic<string>('orders')
  const [billing, audit] = ['billing', 'audit'].map((name) => orders.group(name, { from: 'earliest', maxReceives: 1 }))
  assert.ok(billing !== undefined && audit !== undefined)
  for (const value of ['good', 'bad']) await orders.publish(value, { key: 'k', headers: { h: value } })
  await handle(billing, 2, (value) => value === 'bad')
  await handle(audit, 2, () => false)
  return { orders, billing, audit }
}

test('they are looked at, and sent back to their group and to nobody else', () =>
  simulate({ peers: 2 }, async (world) => {
    const [ann, bob] = world.peers
    assert.ok(ann !== undefined && bob !== undefined)
    const { orders, billing, audit } = await withDead(ann)
    const reader = orders.subscribe({ name: 'reader', from: 'earliest' })
    const heard: string[] = []
    const reading = ann.run(async () => {
      for await (const record of reader) {
        heard.push(record.value)
        await record.ack()
      }
    })
    await world.until(async () => (await billing.deadLetters()).length === 1, { what: 'a dead letter' })
    const [letter] = await billing.deadLetters()
    assert.equal([letter?.value, letter?.key, letter?.headers.h], ['bad', 'k', 'bad'])
    assert.equal(await audit.deadLetters(), [])
    assert.is(await audit.redrive(), 0)

    // On another peer, which has had no part in it.
    assert.is(await bob.topic<string>('orders').group('billing').redrive(), 1)
    assert.equal(await handle(billing, 1, () => false), ['bad'])
    assert.equal(await billing.deadLetters(), [])
    await orders.publish('next')
    assert.equal(await handle(audit, 1, () => false), ['next'])
    await world.until(() => heard.length === 3, { what: 'the reader has all' })
    assert.equal(heard, ['good', 'bad', 'next'])
    assert.is((await audit.status()).lag, 0)
    await reader.close()
    await reading
  }))

test.run()
