import type { Comparison } from '../compare.ts'
import type { Extent } from '../saved-results.ts'
import type { SystemName } from '../systems/all.ts'
import { amqpComparison, amqpWorkload } from './amqp.ts'
import { catchUpComparison, catchUpWorkload } from './catch-up.ts'
import { crowdComparison } from './crowd.ts'
import { drainComparison } from './drain.ts'
import { everydayComparisons } from './everyday.ts'
import { fanOutComparison, fanOutWorkloads, watchedComparison, watchedWorkload } from './fan-out.ts'
import { groupComparison, groupWorkload } from './group.ts'
import { idleLinksComparison } from './idle-links.ts'
import { jmsComparison } from './jms.ts'
import { jobsComparison } from './jobs.ts'
import { kafkaComparison, partitionsComparison, shareComparison } from './kafka.ts'
import {
  busyComparison,
  busyWorkload,
  hopComparison,
  hopWorkload,
  type LatencyWorkload,
  requestComparison,
} from './latency.ts'
import { linkComparison } from './link.ts'
import { logComparison, logWorkload } from './log.ts'
import { memoryComparison } from './memory.ts'
import { mqttComparison } from './mqtt.ts'
import { openingComparison, openingWorkload } from './opening.ts'
import { publishComparison, publishWorkloads } from './publish.ts'
import { pulsarComparison } from './pulsar.ts'
import { queuesComparison } from './queues.ts'
import { quorumComparison, quorumWorkloads } from './quorum.ts'
import { scaleComparison, scaleWorkload } from './scale.ts'
import { spreadComparison, spreadWorkload } from './spread.ts'
import { sqsComparison, sqsWorkload } from './sqs.ts'
import { startComparison } from './start.ts'

/** The comparisons and systems that `--quick` runs. These systems start fast and depend little on the disk. */
const quick: Record<string, readonly SystemName[]> = {
  'fan-out-100': ['grapevine-memory', 'nats'],
  publish: ['grapevine-memory', 'jetstream'],
  'publish-one': ['grapevine', 'fdatasync'],
  hop: ['grapevine-memory', 'nats'],
  group: ['grapevine-memory', 'redis'],
}

/** Shorter runs are noisy, because compilation has not finished. With 60 records, results varied by 50 %. */
const quickHops = hopWorkload.records / 2

export function comparisonsOf(extent: Extent): Comparison<string>[] {
  if (extent === 'full') return all(hopWorkload)
  return all({ records: quickHops }).flatMap((comparison) => {
    const systems = quick[comparison.name]
    return systems === undefined ? [] : [{ ...comparison, systems }]
  })
}

function all(hops: LatencyWorkload): Comparison<string>[] {
  return [
    ...everydayComparisons(),
    ...fanOutWorkloads.map(fanOutComparison),
    ...publishWorkloads.map(publishComparison),
    logComparison(logWorkload),
    hopComparison(hops),
    requestComparison(hops),
    busyComparison(busyWorkload),
    crowdComparison(),
    groupComparison(groupWorkload),
    jobsComparison(),
    sqsComparison(sqsWorkload),
    amqpComparison(amqpWorkload),
    ...quorumWorkloads.map(quorumComparison),
    kafkaComparison(1),
    kafkaComparison(3),
    shareComparison(1),
    shareComparison(3),
    jmsComparison(),
    mqttComparison(),
    pulsarComparison(),
    partitionsComparison(),
    queuesComparison(),
    drainComparison(),
    linkComparison(),
    idleLinksComparison(),
    startComparison(),
    catchUpComparison(catchUpWorkload),
    openingComparison(openingWorkload),
    memoryComparison(),
    scaleComparison(scaleWorkload),
    spreadComparison(spreadWorkload),
    watchedComparison(watchedWorkload),
  ]
}
