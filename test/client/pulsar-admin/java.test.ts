/** Pulsar's Java admin client manages a tenant through three peers. Pulsar 4.0.7 has yielded the same lines. */
import { join } from 'node:path'
import * as assert from 'uvu/assert'
import { clusterOf } from '../../gateway/pulsar-admin/client.ts'
import { suite } from '../../helper/suite.ts'
import { testWithJava } from '../kafka/java.ts'
import { run } from '../kafka/program.ts'

const test = suite('client')
const place = (file: string) => join(import.meta.dirname, 'java', file)

const expected = [
  'the tenant again: 409',
  'namespaces: [acme/shop]',
  'stats of no topic: 404',
  'the subscription again: 409',
  'subscriptions: [my sub+1]',
  'the last id is the last receipt: true',
  'after skipping 2: 4',
  'peeked: m2 k2 v2',
  'peeked: m3 k3 v3',
  'after a reset to m1: 5',
  'after a reset behind m1: 4',
  'after expiring up to m3: 2',
  'after skipping all: 0',
  'after a reset by time: 6',
  'topic: 6 true',
  'producer: till Shared',
  'subscription: Shared true 5',
  'consumer: packer 5 Pulsar-Java-v4.0.7',
  'deleting a subscription in use: 412',
  'deleting a topic in use: 412',
  'skipping in no subscription: 404',
  'terminated at the last receipt: true',
  'sending afterwards: TopicTerminatedException',
  'deleting it again: 404',
  'partitioned: 2 6',
  'partitions: [persistent://acme/shop/parts-partition-0, persistent://acme/shop/parts-partition-1]',
  'stats of the whole topic: 404',
  'skipping in the whole topic: 405',
  'partition 1 after skipping 1: 2',
  'after clearing the namespace: 0',
  'terminated partitions: [0, 1]',
  'subscriptions: []',
  'retention: RetentionPolicies{retentionTimeInMinutes=10, retentionSizeInMB=100}',
  'time to live: 60',
  'backlog quotas: 1',
  'deduplication: true',
  'deleting a tenant with a namespace: 409',
  'deleting a namespace with a topic: 409',
  'the tenant is listed: false',
]

testWithJava(
  test,
  "Pulsar's Java admin client manages topics, subscriptions and policies",
  async (tools, java) => {
    const { admins } = await clusterOf(tools.use)
    assert.equal(await run(tools, java(place('Admin.java'), ...admins, 'acme')), expected)
  },
  place('pom.xml'),
)

test.run()
