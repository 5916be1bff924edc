/** The sequence id after which a producer continues when it connects again. */
import * as assert from 'uvu/assert'
import { blockHeaderOf, encodeEntryBlock } from '../../../node/base/wire/block.ts'
import { Producers } from '../../../node/messaging/log/state/producers.ts'
import { servePulsarAdmin } from '../../../node/pulsar-admin.ts'
import { createDeduplicating } from '../../client/pulsar/cluster.ts'
import { suite } from '../../helper/suite.ts'
import { PulsarClient, pulsarMesh } from './client.ts'

const test = suite('pulsar')

test(
  'a C++ producer without a name of its own continues beyond the ids that it may have pending',
  async ({ use }) => {
    const { peers, servers, clients } = await pulsarMesh(use, 1)
    const admin = use(await servePulsarAdmin({ peer: peers[0], listen: '127.0.0.1:0' }))
    await createDeduplicating({ adminUrls: [admin.endpoint] })
    const native = await PulsarClient.open(use, servers[0].address, { clientVersion: 'Pulsar-CPP-v4.2.0' })
    const first = await native.producer('public/once/orders', { isNameChosen: false })
    await first.send({ value: 'tea', sequenceId: 19 })
    await first.close()
    const lastIdOf = async (client, isNameChosen) => {
      const producer = await client.producer('public/once/orders', { name: first.name, isNameChosen })
      await producer.close()
      return Number(producer.lastSequenceId)
    }
    assert.is(Number(first.lastSequenceId), -1)
    assert.is(await lastIdOf(native, false), 19 + 2 ** 32)
    assert.is(await lastIdOf(native, true), 19)
    assert.is(await lastIdOf(clients[0], false), 19)
  },
  { deadlineMs: 90_000 },
)

test("a transaction's sequence ids are part of a snapshot, unless their block was rolled back", () => {
  const writer = 2 ** 48 - 1
  const headerOf = (sequence: bigint) => {
    const options = { producer: 7, epoch: 0, transaction: 1, writer, sequence, after: -1n }
    return blockHeaderOf(
      encodeEntryBlock(Buffer.alloc(4), { ...options, checksum: 0, span: 1, timeMax: 0, writerEpoch: 0 }),
    )
  }
  const producers = new Producers()
  producers.commit(headerOf(4n), 0)
  producers.add(headerOf(5n), 1)
  assert.is(producers.check(headerOf(5n)), 'duplicate')
  producers.rollBack()
  for (const each of [producers, new Producers(producers.base)]) {
    assert.equal([each.check(headerOf(4n)), each.check(headerOf(5n))], ['duplicate', undefined])
    assert.is(each.stateOf(writer)?.sequenceId, '4')
  }
})

test.run()
