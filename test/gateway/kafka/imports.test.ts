/** The requests that store records at given offsets. */
import * as assert from 'uvu/assert'
import { blockHeaderOf, encodeBlock, recordsOfBlock } from '../../../node/base/wire/block.ts'
import { acquainted, meshOf, peerOf } from '../../helper/mesh.ts'
import { suite } from '../../helper/suite.ts'
import { until } from '../../helper/until.ts'
import { batchesIn } from './client.ts'
import { addressOf, addUser, connect, create, fetchFrom, nameOfCode, offsetAt, produce } from './tools.ts'

const test = suite('kafka imports')

/** A batch as a consumer fetches it. The key of each record is `k` and its offset, and its value is the offset. */
function fetched(offsets: number[], options = {}): Buffer {
  const records = offsets.map((offset) => {
    return { offset, time: 1_000, key: Buffer.from(`k${offset}`), value: Buffer.from(`${offset}`), headers: [] }
  })
  return encodeBlock(records, { first: offsets[0], next: offsets.at(-1) + 1, ...options })
}

async function store(client, first: number, next: number, records: Buffer[], more = {}) {
  const answer = await client.send('importRecords', { topic: 'orders', origin: 'one', first, next, records, ...more })
  return answer.errorCode === 0 ? `${answer.origin} ${answer.importedEnd} ${answer.end}` : nameOfCode(answer.errorCode)
}

/** Reads as a consumer does, and returns the offsets of the records. */
async function offsetsIn(client): Promise<number[]> {
  const offsets: number[] = []
  const end = await offsetAt(client, 'orders', -1)
  for (let next = await offsetAt(client, 'orders', -2); next < end; )
    for (const batch of batchesIn((await fetchFrom(client, 'orders', next, { isolationLevel: 1 })).records)) {
      const records = recordsOfBlock(batch)
      if (blockHeaderOf(batch).marker === undefined) offsets.push(...records.map(({ offset }) => offset))
      next = Number(batch.readBigInt64BE()) + blockHeaderOf(batch).span
    }
  return offsets
}

async function start(use, configs = {}) {
  const peer = await peerOf(use)
  const client = await connect(use, await addressOf(use, peer))
  assert.is(await create(client, 'orders', configs), 'OK')
  return { peer, client }
}

test('records keep their offsets, and gaps of any size stay gaps', async ({ use }) => {
  const { peer, client } = await start(use, { 'cleanup.policy': 'compact' })
  const far = 5_000_000_000
  const inTransaction = { producer: 7, epoch: 3, sequence: 40, isTransactional: true }
  const batches = [fetched([12, 15], { first: 11, next: 18 }), fetched([20, 21], inTransaction), fetched([far])]
  assert.is(await store(client, 0, far + 3, batches, { start: 10 }), `one ${far + 3} ${far + 3}`)
  assert.is(await offsetAt(client, 'orders', -2), 10)
  assert.equal(await offsetsIn(client), [12, 15, 20, 21, far])
  assert.is(await produce(client, 'orders', [{ key: 'own', value: '1' }]), 'OK')
  const native: number[] = []
  for await (const { offset } of peer.log('orders').read({ from: 'earliest' })) if (native.push(offset) === 6) break
  assert.equal(native, [12, 15, 20, 21, far, far + 3])
})

test('the start of the origin applies once its offsets are committed, also in a later request', async ({ use }) => {
  const { client } = await start(use)
  assert.is(await store(client, 0, 3, [], { start: 5 }), 'one 3 3')
  assert.is(await offsetAt(client, 'orders', -2), 0)
  assert.is(await store(client, 3, 9, [fetched([6, 8])], { start: 7 }), 'one 9 9')
  assert.is(await offsetAt(client, 'orders', -2), 5)
})

test('the key index finds the records of a batch with gaps', async ({ use }) => {
  const peer = await peerOf(use)
  await peer.log('orders').create()
  const client = await connect(use, await addressOf(use, peer))
  assert.is(await store(client, 0, 10, [fetched([2, 5, 9], { first: 0 })]), 'one 10 10')
  assert.equal((await peer.log('orders').latest('k5'))?.offset, 5)
})

test(
  'a repeat stores nothing, through any peer and after the leader has stopped',
  async ({ use }) => {
    const peers = await meshOf(use, 3)
    await acquainted(peers)
    const clients = await Promise.all(peers.map(async (peer) => connect(use, await addressOf(use, peer))))
    assert.is(await create(clients[0], 'orders'), 'OK')
    const storeAt = (client, first: number) =>
      until(async () => /^one.*/.exec(await store(client, first, first + 5, [fetched([first + 1])]))?.[0], 60_000)
    assert.equal(await Promise.all(clients.map((client) => storeAt(client, 0))), ['one 5 5', 'one 5 5', 'one 5 5'])
    assert.is(await storeAt(clients[1], 10), 'one 5 5')
    const { leader } = (await peers[0].log('orders').status()).state[0]
    await peers.find(({ id }) => id === leader).close()
    const [one, other] = clients.filter((_, at) => peers[at].id !== leader)
    assert.is(await storeAt(one, 0), 'one 5 5')
    assert.is(await storeAt(other, 5), 'one 10 10')
    assert.equal(await offsetsIn(other), [1, 6])
  },
  { deadlineMs: 90_000 },
)

test('a partition takes nothing from another origin, or after another client has written', async ({ use }) => {
  const { client } = await start(use)
  assert.is(await store(client, 0, 2, [fetched([0, 1])]), 'one 2 2')
  assert.is(await store(client, 2, 3, [fetched([2])], { origin: 'two' }), 'one 2 2')
  await produce(client, 'orders', [{ value: 'own' }])
  for (const first of [2, 3]) assert.is(await store(client, first, 9, [fetched([8])]), 'one 2 3')
  assert.equal(await offsetsIn(client), [0, 1, 2])

  await create(client, 'used')
  await produce(client, 'used', [{ value: 'own' }])
  for (const first of [0, 1]) assert.is(await store(client, first, 9, [fetched([8])], { topic: 'used' }), ' 0 1')
})

test('a closed partition takes no gap in the place of the refused records', async ({ use }) => {
  const { peer, client } = await start(use)
  await peer.log('orders').terminate()
  assert.is(await store(client, 0, 9, [fetched([0, 1])]), 'POLICY_VIOLATION')
  assert.is(await offsetAt(client, 'orders', -1), 0)
})

test('a request with more than a peer takes at once is stored in part', async ({ use }) => {
  const { client } = await start(use)
  const batches = [0, 1, 2, 3, 4, 5].map((offset) => {
    const record = { offset, time: 1, key: null, value: Buffer.alloc(1_000_000), headers: [] }
    return encodeBlock([record], { first: offset, next: offset + 1 })
  })
  assert.is(await store(client, 0, 8, batches), 'one 4 4')
  assert.is(await store(client, 4, 8, batches.slice(4)), 'one 8 8')
  assert.equal(await offsetsIn(client), [0, 1, 2, 3, 4, 5])
})

test('invalid batches and offsets are refused', async ({ use }) => {
  const { client } = await start(use)
  const damaged = fetched([0])
  damaged[damaged.length - 2] ^= 1
  const refusals = [
    [0, 1, [damaged], 'CORRUPT_MESSAGE'],
    [0, 9, [fetched([3]), fetched([3])], 'INVALID_RECORD'],
    [0, 3, [fetched([3])], 'INVALID_RECORD'],
    [0, 9, [fetched([2, 1, 4], { first: 0 })], 'INVALID_RECORD'],
    [0, 9, [fetched([2, 4], { next: 4 })], 'INVALID_RECORD'],
    [0, 9, [fetched([0], { marker: 'commit' })], 'INVALID_RECORD'],
    [0, 0, [], 'INVALID_REQUEST'],
    [-1, 1, [], 'INVALID_REQUEST'],
    [0, 2 ** 52, [], 'INVALID_REQUEST'],
  ] as const
  for (const [first, next, batches, code] of refusals) assert.is(await store(client, first, next, [...batches]), code)
  assert.is(await offsetAt(client, 'orders', -1), 0)
})

test('an import needs the permissions to configure and to write', async ({ use }) => {
  const peer = await peerOf(use)
  const address = await addressOf(use, peer)
  await peer.log('orders').create()
  const rights = { writer: ['', '.*'], manager: ['.*', ''], both: ['.*', '.*'] }
  const answers: string[] = []
  for (const [name, [configure, write]] of Object.entries(rights)) {
    await addUser(peer, name)
    await peer.users.setRights(name, '/', { configure, write, read: '.*' })
    answers.push(await store(await connect(use, address, name), 0, 1, [fetched([0])]))
  }
  assert.equal(answers, ['TOPIC_AUTHORIZATION_FAILED', 'TOPIC_AUTHORIZATION_FAILED', 'one 1 1'])
})

test.run()
