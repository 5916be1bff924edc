/** The sequence id after which a producer continues when it connects again. */
import * as assert from 'uvu/assert'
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

test.run()
