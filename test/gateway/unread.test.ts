/** An answer that its client never read. */
import { once } from 'node:events'
import { request } from 'node:http'
import { setTimeout as sleep } from 'node:timers/promises'
import * as assert from 'uvu/assert'
import { startGateway } from '../../node/index.ts'
import { peerOf } from '../helper/mesh.ts'
import { suite } from '../helper/suite.ts'

const test = suite('gateway')

test('records come at once, as if never received, when their client is lost before it read the answer', async ({
  use,
}) => {
  const peer = await peerOf(use)
  const { address, token } = use(await startGateway({ peer }))
  const queue = peer.queue<Uint8Array>('jobs', { codec: 'bytes' })
  // More than the buffers of the system take.
  await queue.send(Buffer.alloc(15_000_000))
  const headers = { authorization: `Bearer ${token}`, 'content-type': 'application/json' }
  const asked = request(`http://${address}/v1/queue/receive`, { method: 'POST', headers, agent: false })
  asked.end(JSON.stringify({ queue: 'jobs', options: {}, max: 10, waitMs: 10_000 }))
  await once(asked, 'response')
  await sleep(200)
  asked.on('error', () => {}).destroy()
  const again = await queue.receive({ max: 10, waitMs: 10_000 })
  assert.equal([again.length, ...new Set(again.map(({ attempt }) => attempt))], [1, 1])
})

test.run()
