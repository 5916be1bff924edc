/** The judge of the `kafka` workload: a real run passes, and each kind of damage to that run's history is found. */
import * as assert from 'uvu/assert'
import type { Evidence } from '../../sim/check/judge.ts'
import { Kafka } from '../../sim/check/kafka.ts'
import { drawPlan, runPlan } from '../../sim/index.ts'
import { never } from '../../sim/workload/kafka/history.ts'
import { suite } from '../helper/suite.ts'
import { patient } from './seeds.ts'

const test = suite('sim')

test(
  'a run commits and aborts transactions, and the judge notices when its history is falsified',
  async () => {
    const seen: Evidence[] = []
    const plan = drawPlan(3, { peers: 4, seconds: 15, workload: ['kafka'], faults: 'none' })
    const { violations } = await runPlan(plan, { onEvidence: (evidence) => seen.push(evidence) })
    assert.equal(violations, [])
    const evidence = seen[0] as Evidence
    const { records, scans, offsetReads } = evidence.history.kafka
    const findsAfter = (falsify: () => void, text: string) => {
      falsify()
      assert.match(JSON.stringify(new Kafka(evidence).verdict()), text)
    }
    const read = offsetReads.find(({ offset }) => offset >= 0)
    const aborted = records.find(({ transaction, partition, offset = -1 }) => {
      const isScanned = scans.some((scan) => scan.partition === partition && scan.reader.isolation === 'committed')
      return transaction?.committedAt === never && isScanned && !partition.isCompacted && offset >= partition.trimAsked
    })
    assert.ok(read && aborted?.transaction)
    assert.ok(records.some(({ transaction }) => (transaction?.committedAt ?? never) < never))
    const { transaction } = aborted
    findsAfter(() => offsetReads.push({ ...read, offset: -1, at: never }), 'but had committed')
    findsAfter(() => Object.assign(transaction, { committedAt: 0 }), 'skipped offset')
    findsAfter(() => Object.assign(aborted, { isRefused: true }), 'was refused')
  },
  patient,
)

test.run()
