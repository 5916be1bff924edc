/** Callers use their buffers, headers and options again as soon as a call has returned: what they had at the call counts. */
import * as assert from 'uvu/assert'
import type { Outgoing, Peer } from '../../node/base/types.ts'
import { connectPeer, startGateway } from '../../node/index.ts'
import { peerOf } from '../helper/mesh.ts'
import { suite, type TestTools } from '../helper/suite.ts'

const test = suite('gateway')

async function place(use: TestTools['use']) {
  const local = await peerOf(use)
  const gateway = use(await startGateway({ peer: local }))
  return { local, remote: use(await connectPeer({ api: gateway.address, token: gateway.token })) }
}

async function had(peer: Peer, topic: string, count: number): Promise<string[]> {
  const found: string[] = []
  for await (const { value, headers } of peer.topic(topic, { codec: 'bytes' }).subscribe({ from: 'earliest' }))
    if (found.push(`${value[0]} ${headers.n}`) === count) break
  return found
}

test('one buffer and one object of headers are enough for all records of publishMany', async ({ use }) => {
  const { local, remote } = await place(use)
  const value = Buffer.alloc(16)
  const headers: Record<string, string> = {}
  function* frames(): Generator<Outgoing<Uint8Array>> {
    for (const n of [1, 2, 3]) {
      value.fill(n)
      headers.n = String(n)
      yield { value, headers }
    }
  }
  async function* slowly() {
    yield* frames()
  }
  for (const [topic, source] of Object.entries({ at_once: frames(), slowly: slowly() })) {
    const sending = remote.topic<Uint8Array>(topic, { codec: 'bytes' }).publishMany(source)
    await sending
    assert.equal(await had(local, topic, 3), ['1 1', '2 2', '3 3'], topic)
  }
})

test('what was given to publish, send and request may be changed once the call has returned', async ({ use }) => {
  const { local, remote } = await place(use)
  const value = Buffer.alloc(16)
  const headers: Record<string, string> = {}
  const all = (act: () => Promise<unknown>) =>
    Promise.all(
      [1, 2, 3].map((n) => {
        value.fill(n)
        headers.n = String(n)
        return act()
      }),
    )
  const codec = 'bytes'
  await all(() => remote.topic<Uint8Array>('published', { codec }).publish(value, { headers }))
  assert.equal(await had(local, 'published', 3), ['1 1', '2 2', '3 3'])
  await all(() => remote.queue<Uint8Array>('sent', { codec }).send(value, { headers }))
  assert.equal((await had(local, 'sent', 3)).sort(), ['1 1', '2 2', '3 3'])
  local
    .topic<Uint8Array>('echo', { codec })
    .respond((asked, summary) => Buffer.from(`${asked[0]} ${summary.headers.n}`))
  const asked = await all(async () => remote.request<Uint8Array>('echo', value, { codec, headers, timeoutMs: 10_000 }))
  assert.equal(asked.map(String), ['1 1', '2 2', '3 3'])
})

test('options may be changed once the call has returned', async ({ use }) => {
  const { local, remote } = await place(use)
  await local.topic('numbers').publish(1)
  const from = new Date(0)
  const options = { from, name: 'reader' }
  const records = remote.topic('numbers').subscribe(options)
  const group = { from, maxReceives: 7 }
  const taken = remote.topic('numbers').group('workers', group)
  from.setTime(Date.now() + 60_000)
  options.name = 'another'
  group.maxReceives = 8
  assert.is((await taken.status()).settings.maxReceives, 7)
  for await (const { value } of taken.consume()) {
    assert.is(value, 1)
    break
  }
  for await (const { value } of records) {
    assert.is(value, 1)
    break
  }
})

test.run()
