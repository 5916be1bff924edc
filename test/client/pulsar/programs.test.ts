/** Programs use three peers with Pulsar's Java and Go clients. */
import { join } from 'node:path'
import * as assert from 'uvu/assert'
import { suite } from '../../helper/suite.ts'
import { testWithJava } from '../kafka/java.ts'
import { run, works } from '../kafka/program.ts'
import { clusterOf, createDeduplicating, requireNumbers } from './cluster.ts'

const test = suite('client')
const place = (file: string) => join(import.meta.dirname, file)

testWithJava(
  test,
  "Pulsar's Java client uses transactions, access modes, chunks, readers, schemas and more",
  async (tools, java) => {
    const cluster = await clusterOf(tools)
    await createDeduplicating(cluster)
    await requireNumbers(cluster, 'checked')
    assert.equal(await run(tools, java(place('java/Flow.java'), ...cluster.urls)), [
      'access-modes: [ProducerFencedException, ProducerBusyException, ProducerFencedException, waited fenced]',
      'batch-indexes: 1 3 5',
      'chunks: [true, small]',
      'dead-letters: [0, 1, 2, poison]',
      'deduplication: [ProducerBusyException, 2, 0 1 2 again3]',
      'failover: [1 2, ConsumerBusyException]',
      'patterns: [early, late]',
      'readers: [2 3 4 5, 3 4 5, 5, 4 5, , 5, 0 1 2 3 4 5]',
      'refused-batch: [NotAllowedException, NotAllowedException, accepted]',
      'retries: [poison, 3]',
      'schemas: [tea, [1, 2], IncompatibleSchemaException]',
      'seeks: [4 5, 0 1 2 3 4 5, 0 1 2 3 4 5]',
      'sticky-ranges: [a b d, c f g, ConsumerAssignException]',
      'table-views: [[a3, b2], [a3]]',
      'transaction-timeout: plain',
      'transactions: [job-committed, next, TransactionConflictException]',
      'transactions-in-batches: 1',
      'without-queue: [0, 1, 2]',
    ])
  },
  place('java/pom.xml'),
)

const story = "Pulsar's Go client uses each subscription type, dead letters, readers and transactions"
if (process.env.GRAPEVINE_GO !== '1') test.skip(story, 'the client takes long to compile: set GRAPEVINE_GO=1')
else if (!(await works(['go', 'version']))) test.skip(story, 'Go is not here')
else
  test(
    story,
    async (tools) => {
      const cluster = await clusterOf(tools)
      await requireNumbers(cluster, 'checked')
      assert.equal(await run(tools, ['go', 'run', '-C', place('go'), '.', ...cluster.urls]), [
        'exclusive: 20 in order',
        'shared: 20 in order',
        'failover: 20 in order',
        'keys: 20 in order',
        'redeliveries: 0',
        'redeliveries: 1',
        'dead: 0',
        'read: 0 1 2 3 4',
        'read: 3 4',
        'after transactions: committed',
        'required schema: true 1',
      ])
    },
    { deadlineMs: 400_000 },
  )

test.run()
