/** Selectors and browsers on a temporary queue, used on the queue's own peer and from another peer. */
import * as assert from 'uvu/assert'
import { limits } from '../../../node/base/limits.ts'
import { parseSelector } from '../../../node/base/message/selector/selector.ts'
import type { SharedQueue, TemporaryRecord } from '../../../node/messaging/queue/temporary/shared-queue.ts'
import { meshOf } from '../../helper/mesh.ts'
import { suite } from '../../helper/suite.ts'
import { until } from '../../helper/until.ts'
import { temporaryOf } from './temporary-queues.ts'

const test = suite('temporary queues with selectors')
const textOf = ({ value }: { value: Uint8Array }) => Buffer.from(value).toString()

async function browsed(queue: SharedQueue, where?: string): Promise<string[]> {
  return (await Array.fromAsync(queue.browse(where === undefined ? undefined : parseSelector(where)))).map(textOf)
}

for (const place of ['its peer', 'another peer']) {
  test(`on ${place}, a consumer gets what it selects, and the other messages keep their order`, async ({ use }) => {
    const [host, other] = await meshOf(use, 2)
    const queue = await temporaryOf(host).declare('replies', { rules: { maxPriority: 9 } })
    assert.ok(queue)
    const shared = await until(() => temporaryOf(place === 'its peer' ? host : other).open('replies'), 30_000)
    const send = (n: number, more = {}) => queue.send(Buffer.from(`${n}`), { headers: { n: `${n}`, ...more } })
    for (const n of [1, 2, 3]) send(n)
    send(4, { 'grapevine-rank': '9' })
    queue.send(Buffer.from('expired'), { headers: { n: '6' }, expiresMs: 0 })
    const held: TemporaryRecord[] = []
    const selector = parseSelector("n IN ('2', '4', '6')")
    const end = shared.consume({ selector, hasRoom: () => true, onRecord: (record) => held.push(record) })
    await until(() => held.length === 2, 30_000)
    for (const n of [5, 6]) send(n)
    await until(() => held.length === 3, 30_000)
    assert.equal(held.map(textOf), ['4', '2', '6'])
    assert.equal(await browsed(shared), ['1', '3', '5'])
    end()
    for (const record of held) record.nack()
    await until(() => queue.ready === 6, 30_000)
    assert.equal(await browsed(shared, "n <> '3'"), ['1', '2', '4', '5', '6'])
    const taken = Array.from({ length: 6 }, () => textOf(queue.take() as TemporaryRecord))
    assert.equal(taken, ['4', '1', '2', '3', '5', '6'])

    const many = Array.from({ length: 2 * limits.temporaryCreditMax + 1 }, (_, n) => n)
    for (const n of many) send(n)
    assert.equal(await browsed(shared), many.map(String))
  })
}

test.run()
