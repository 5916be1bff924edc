/** An operator on every peer, who rebalances and reassigns partitions at random while the faults last. */
import { crc32 } from 'node:zlib'
import { openKafka } from '../../../node/streams.ts'
import type { Plan } from '../../plan.ts'
import type { SimPeer } from '../../world/peer.ts'
import { type Broker, Connection } from '../kafka/connection.ts'
import type { Application } from '../work/application.ts'

const pauseMsMax = 20_000
const requestMs = 10_000

export async function runOperator(application: Application, host: SimPeer, { safetyMs }: Plan): Promise<void> {
  const { peer, random } = application
  const { listener } = await openKafka({ peer })
  const broker: Broker = { host, isUp: () => host.running && host.peer === peer, accept: (to) => listener.accept(to) }
  for (;;) {
    await application.sleep(random.int(1_000, pauseMsMax))
    if (application.now >= safetyMs) return
    const options = random.chance(0.1) ? { cancel: true } : { bytesPerSecond: random.pick([10_000, 1e9]) }
    await application.attempt<unknown>(() =>
      random.chance(0.5) ? peer.rebalance(options) : reassign(application, broker),
    )
  }
}

/** A rebalance moves nothing once the cluster is even, so Kafka's reassignments make it uneven again. */
async function reassign({ peer, random }: Application, broker: Broker): Promise<void> {
  const ids = (await peer.peers()).map(({ id }) => crc32(id) & 0x7fffffff)
  const topics = (await peer.logs()).map(({ name, partitions, replicas }) => {
    const chosen = random.sample(ids, ids.length >= replicas ? replicas : 3)
    return { name, partitions: [{ partitionIndex: random.int(0, partitions - 1), replicas: chosen }] }
  })
  const connection = new Connection(broker, random)
  await connection.call(['alterPartitionReassignments', 0], { topics }, requestMs)
  connection.close()
}
