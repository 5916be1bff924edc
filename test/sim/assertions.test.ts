/** An assertion catches a mistake at its cause, and stops only its own subject. */
import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { promisify } from 'node:util'
import * as assert from 'uvu/assert'
import { topicsOf } from '../../node/messaging/log/catalog/entries.ts'
import { drawPlan } from '../../sim/draw.ts'
import { commitWithoutAMajority } from '../../sim/mutant/confirmation.ts'
import { ProjectCopy } from '../../sim/mutant/project-copy.ts'
import { on, withMesh } from '../cluster/claim/mesh.ts'
import { takeFailedAssertions } from '../helper/assertions.ts'
import { suite } from '../helper/suite.ts'

const test = suite('assertions')
const patient = { deadlineMs: 120_000 }

const planted = [
  { ...commitWithoutAMajority, workload: 'log', rule: 'election 6' },
  {
    name: 'lead-before-the-vote-is-saved',
    file: 'node/messaging/log/consensus/campaign.ts',
    find: 'Promise<void> {\n    try {\n      await this.savePromise()',
    replace: 'Promise<void> {\n    try {\n      void this.savePromise()',
    workload: 'log',
    rule: 'election 2',
  },
  {
    name: 'leave-a-lent-message-ready',
    file: 'node/messaging/lending/leader/loans.ts',
    find: "(offset, 'lent', note, Number.POSITIVE_INFINITY)",
    replace: "(offset, 'ready', note, Number.POSITIVE_INFINITY)",
    workload: 'gateways',
    rule: 'loan',
  },
  {
    name: 'lend-without-credit',
    file: 'node/messaging/log-sharing/seat.ts',
    find: 'this.credit > 0 && !this.isBlocked && ',
    replace: '',
    workload: 'sharing',
    rule: 'loan',
  },
  {
    name: 'write-markers-before-the-decision-is-committed',
    file: 'node/messaging/coordinator/transactions.ts',
    find: 'if (journal.isDirty) await journal.confirmed()',
    replace: '',
    workload: 'kafka',
    rule: 'journal',
  },
]

for (const mistake of planted)
  test(
    `${mistake.name} trips an assertion before a judge sees it`,
    async () => {
      using copy = new ProjectCopy({ hasAssertions: true })
      const { runMany } = await import(join(copy.folder, 'sim/batch.ts'))
      const drawn = drawPlan(1, { peers: 3, seconds: 4, faults: 'none', workload: [mistake.workload] })
      const plan = { ...drawn, livenessMs: 0, quality: { delayMs: 10, jitterMs: 30, bytesPerSecond: 1e7 } }
      const [{ violations, failure }] = await copy.with(mistake, () => runMany([{ plan }], { jobs: 1 }))
      assert.match(failure ?? violations[0]?.text ?? 'nothing', `broken invariant "${mistake.rule}:`)
    },
    patient,
  )

function replicaOf({ peer }, log: string) {
  const logs = peer.replicatedLog
  return logs.partition(topicsOf(logs.entries.find(log))[0])
}

for (const [role, peers] of [
  ['leader', 3],
  ['follower', 3],
] as const)
  test(
    `a failed assertion on a ${role} is reported once, and stops only that replica`,
    () =>
      withMesh(peers, async ({ world, hosts }) => {
        const append = async (host, log) => (await on(host, (peer) => peer.log(log).append('x'))).offset
        for (const log of ['broken', 'sound']) {
          await on(hosts[0], (peer) => peer.log(log).create())
          await append(hosts[0], log)
        }
        await world.sleep(5_000)
        const host = hosts.find((each) => replicaOf(each, 'broken').isLeading === (role === 'leader'))
        const replica = replicaOf(host, 'broken')
        const reports = []
        world.onError = (error) => reports.push(error)
        for (const rule of ['first', 'second'])
          assert.is(await on(host, () => replica.invariants.check(false, rule)), false)
        assert.is(takeFailedAssertions().length, 1)

        assert.equal([await append(host, 'broken'), await append(host, 'sound')], [1, 1])
        await world.sleep(30_000)
        const leaderOf = (log) => hosts.map((each) => replicaOf(each, log)).find(({ isLeading }) => isLeading)
        const copiesOf = (log) => leaderOf(log).copies.filter(({ end }) => end === 2).length
        assert.not(replica.isLeading)
        assert.equal([copiesOf('broken'), copiesOf('sound')], [peers - 1, peers])
        assert.is(reports.length, 1)
        assert.match(reports[0].message, `broken invariant "first" has stopped partition ${replica.topic}`)
      }),
    patient,
  )

test('a failed assertion in a child process is noticed', async () => {
  await promisify(execFile)(process.execPath, ['-e', `console.error('broken invariant "planted"')`])
  assert.is(takeFailedAssertions().length, 1)
})

test.run()
