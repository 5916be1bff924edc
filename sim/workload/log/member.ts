/** An application that consumes a log as a member of a consumer group, until its process ends. */

import type { LogGroup, LogOptions } from '../../../node/index.ts'
import { background } from '../../background.ts'
import type { LogPlan } from '../../plan.ts'
import { Rng } from '../../world/random.ts'
import { ifRefused } from '../refusal.ts'
import type { Stage, StagePeer } from '../stage.ts'
import { idOf } from './writer.ts'

const retryMs = 500
const workMsMax = 200
const refusals = 0.05

export async function takePart(stage: Stage, { name: member, peer }: StagePeer, plan: LogPlan): Promise<void> {
  const { world, history } = stage
  const random = new Rng(`${plan.name}/member/${member}/${world.time.elapsed()}`)
  const { name, partitions, replicas } = plan
  const its = peer as StagePeer['peer'] & {
    log(name: string, options: LogOptions): { group(name: string, options: object): LogGroup<number | null> }
  }
  for (;;) {
    const group = its.log(name, { partitions, replicas }).group('workers', { from: 'earliest', maxReceives: 0 })
    try {
      for await (const record of group.consume({ concurrency: random.pick([1, 10]) })) {
        const { partition, offset } = record
        history.logs.onHandled(name, partition, offset, idOf(record))
        background(
          world.sleep(random.int(0, workMsMax)).then(async () => {
            const isRefused = random.chance(refusals)
            await (isRefused ? record.nack() : record.ack()).then(() => {
              if (!isRefused) history.logs.onAcknowledged(name, partition, offset)
            }, ifRefused)
          }),
        )
      }
    } catch (error) {
      // The log may not exist yet, so try again.
      ifRefused(error)
    }
    await world.sleep(retryMs)
  }
}
