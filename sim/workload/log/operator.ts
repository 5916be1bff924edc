/** An operator on every peer, who rebalances and reassigns partitions at random while the faults last. */
import { brokerOf } from '../../../node/gateway/contract.ts'
import type { Plan } from '../../plan.ts'
import type { Application } from '../work/application.ts'

const pauseMsMax = 20_000
const operator = { name: 'operator', namespaces: ['/'], mayEnter: () => true, may: () => true }

export async function runOperator(application: Application, { safetyMs }: Plan): Promise<void> {
  const { peer, random } = application
  for (;;) {
    await application.sleep(random.int(1_000, pauseMsMax))
    if (application.now >= safetyMs) return
    const options = random.chance(0.1) ? { cancel: true } : { bytesPerSecond: random.pick([10_000, 1e9]) }
    await application.attempt<unknown>(() => (random.chance(0.5) ? peer.rebalance(options) : reassign(application)))
  }
}

/** A rebalance moves nothing once the cluster is even, so this function makes it uneven again. */
async function reassign({ peer, random }: Application): Promise<void> {
  const { logs } = brokerOf(peer, 'operator').enter(operator, '/')
  for (const log of logs.list()) {
    const moves = log.partition(random.int(0, log.partitions - 1))?.moves
    const voters = (await moves?.voters()) ?? []
    if (voters.length > 0 && logs.members.length >= voters.length)
      await moves?.start(voters, random.sample(logs.members, voters.length))
  }
}
