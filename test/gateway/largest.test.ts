/** Records of the largest size, with all that Grapevine adds to them, through the local API. */
import { randomBytes } from 'node:crypto'
import * as assert from 'uvu/assert'
import { limits } from '../../node/base/limits.ts'
import type { Peer } from '../../node/base/types.ts'
import { connectPeer, startGateway } from '../../node/index.ts'
import { peerOf } from '../helper/mesh.ts'
import { suite } from '../helper/suite.ts'

const test = suite('gateway')

/** A queue takes no larger ones; a token cannot be compressed. */
const jobs: [string, Uint8Array, Record<string, string>][] = [
  ['value', new Uint8Array(limits.recordBytesMax).fill(7), {}],
  ['headers', Uint8Array.of(7), { token: randomBytes(49_143).toString('base64') }],
]
for (const [what, value, headers] of jobs)
  test(`a dead letter with the largest ${what} is read, and redriven, whole`, async ({ use }) => {
    const peer = await peerOf(use)
    const gateway = use(await startGateway({ peer }))
    const remote = use(await connectPeer({ api: gateway.address, token: gateway.token }))
    const queueOf = (by: Peer) => by.queue<Uint8Array>('jobs', { codec: 'bytes', maxReceives: 1 })
    await queueOf(remote).send(value, { headers, priority: 9 })
    const [job] = await queueOf(remote).receive({ waitMs: 5_000 })
    await job?.nack()
    await queueOf(peer).receive({ waitMs: 1_000 })
    for await (const letter of remote.topic('jobs.dead', { codec: 'bytes' }).subscribe({ from: 'earliest' })) {
      assert.is(letter.value.length, value.length)
      assert.is(letter.headers.token, headers.token)
      break
    }
    assert.is(await queueOf(remote).redrive(), 1)
    const [again] = await queueOf(remote).receive({ waitMs: 5_000 })
    assert.ok(again && Buffer.compare(again.value, value) === 0)
    assert.equal(again?.headers, { ...headers, 'grapevine-priority': '9' })
  })

test.run()
