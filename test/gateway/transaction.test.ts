/** Transactions and raw records through a client of the local API. */
import * as assert from 'uvu/assert'
import { connectPeer, type RawRecord, startGateway } from '../../node/index.ts'
import { acquainted, codeOf, meshOf, peerOf } from '../helper/mesh.ts'
import { suite } from '../helper/suite.ts'
import { blockOf, fetchAll, partitionOf } from '../messaging/log/block-tools.ts'

const test = suite('gateway/transaction')
const slow = { deadlineMs: 120_000 }

async function first<R>(records: AsyncIterable<R>, count: number): Promise<R[]> {
  const taken: R[] = []
  for await (const record of records) if (taken.push(record) === count) break
  return taken
}

test(
  'raw records keep every field, and a transaction deletes a key of a compacted log as an append does',
  async ({ use }) => {
    const peers = await meshOf(use, 3)
    await acquainted(peers)
    const { address: api, token } = use(await startGateway({ peer: peers[1] }))
    const client = use(await connectPeer({ api, token }))
    await peers[0].log('devices', { compact: true }).create()
    const hops: RawRecord['headers'] = [
      ['hop', Uint8Array.of(200)],
      ['1', new Uint8Array(0)],
      ['hop', null],
    ]
    const records: RawRecord[] = [
      { time: 9, key: new Uint8Array(5_000).fill(255), value: null, headers: hops },
      { time: -1, key: new Uint8Array(0), value: new Uint8Array(0), headers: [] },
      { time: 2, key: null, value: Uint8Array.of(0), headers: [] },
    ]
    const log = client.log('devices')
    await client.producer('importer').transaction((tx) => {
      for (const record of records) void tx.appendRaw(log, record)
      void tx.append(log, null, { key: 'gone' })
    })
    for (const peer of [client, peers[2]]) {
      const read = await first(peer.log('devices').readRaw({ from: 'earliest' }), 4)
      assert.is(read.pop()?.value, null)
      assert.equal(
        read,
        records.map((record, offset) => ({ partition: 0, offset, ...record })),
      )
    }
    const [fetched] = await fetchAll(await partitionOf(peers[0], 'devices'))
    assert.equal([fetched?.time, fetched?.key, fetched?.headers.length], [9, records[0]?.key, 3])
  },
  slow,
)

test(
  "a client's transaction continues after its peer has restarted, and keeps the order of many appends",
  async ({ use, dir }) => {
    const data = dir()
    const peer = await peerOf(use, { data })
    const gateway = use(await startGateway({ peer }))
    const { address: api, token } = gateway
    const client = use(await connectPeer({ api, token }))
    const log = client.log<string>('orders')
    await log.create()
    const values = Array.from({ length: 3_000 }, (_, at) => String(at).padEnd(1_000))
    await client.producer('shop', { timeoutMs: 100_000 }).transaction(async (tx) => {
      await tx.append(log, 'before')
      for (const value of values) void tx.append(log, value)
      await peer.close()
      await gateway.close()
      use(await startGateway({ peer: await peerOf(use, { data }), listen: api, token }))
    })
    await log.append('after')
    const read = await first(log.read({ from: 'earliest' }), values.length + 2)
    assert.ok(read.map(({ value }) => value).join() === ['before', ...values, 'after'].join())
  },
  slow,
)

test(
  'the local API refuses a batch that no marker would ever end',
  async ({ use }) => {
    const peer = await peerOf(use)
    const { address, token } = use(await startGateway({ peer }))
    await peer.log('orders').create()
    const post = async (step: string, body: object) => {
      const headers = { authorization: `Bearer ${token}`, 'content-type': 'application/json' }
      const url = `http://${address}/v1/producer/${step}`
      return (await fetch(url, { method: 'POST', headers, body: JSON.stringify(body) })).json()
    }
    const ref = await post('start', { id: 'shop', producer: -1, epoch: -1, timeoutMs: 60_000 })
    const { id: log } = await post('log', { log: 'orders' })
    const append = async (partition: number, block: Buffer) =>
      (await post('append', { id: 'shop', ...ref, partition: `${log}.${partition}`, block: block.toString('base64') }))
        .code
    const blockBy = (producer: number) => blockOf([{}], { ...ref, producer, sequence: 0, isTransactional: true })
    assert.is(await append(0, Buffer.from('no batch')), 'ApiFailed')
    assert.is(await append(0, blockBy(7)), 'ApiFailed')
    assert.is(await append(1, blockBy(ref.producer)), 'NoLog')
    assert.equal([await peer.transactions(), await codeOf(peer.abortTransaction('shop'))], [[], 'InvalidOption'])
  },
  slow,
)

test.run()
