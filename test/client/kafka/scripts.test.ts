/** Each command of Kafka's scripts that talks to a broker works on three peers, or is refused with a reason. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import * as assert from 'uvu/assert'
import { textOf } from '../../helper/manual.ts'
import { suite } from '../../helper/suite.ts'
import { clusterOf } from './cluster.ts'
import { testWithJava } from './java.ts'
import { place, start } from './program.ts'

const test = suite('client')

const classes = {
  acls: 'AclCommand',
  'broker-api-versions': 'BrokerApiVersionsCommand',
  'client-metrics': 'ClientMetricsCommand',
  cluster: 'ClusterTool',
  configs: 'kafka.admin.ConfigCommand',
  'console-consumer': 'consumer.ConsoleConsumer',
  'console-producer': 'ConsoleProducer',
  'console-share-consumer': 'consumer.ConsoleShareConsumer',
  'consumer-groups': 'consumer.group.ConsumerGroupCommand',
  'consumer-perf-test': 'ConsumerPerformance',
  'delegation-tokens': 'DelegationTokenCommand',
  'delete-records': 'DeleteRecordsCommand',
  'e2e-latency': 'EndToEndLatency',
  features: 'FeatureCommand',
  'get-offsets': 'GetOffsetShell',
  groups: 'GroupsCommand',
  'leader-election': 'LeaderElectionCommand',
  'log-dirs': 'LogDirsCommand',
  'metadata-quorum': 'MetadataQuorumCommand',
  'producer-perf-test': 'ProducerPerformance',
  'reassign-partitions': 'reassign.ReassignPartitionsCommand',
  'share-consumer-perf-test': 'ShareConsumerPerformance',
  'share-groups': 'consumer.group.ShareGroupCommand',
  'streams-application-reset': 'StreamsResetter',
  'streams-groups': 'streams.StreamsGroupCommand',
  topics: 'TopicCommand',
  transactions: 'TransactionsCommand',
  'verifiable-consumer': 'VerifiableConsumer',
  'verifiable-producer': 'VerifiableProducer',
}

/** `@` stands for the option with the bootstrap servers, and `%NAME` for a file. The commands depend on their order. */
const commands: [command: string, answer: RegExp][] = [
  ['topics @ --create --topic jobs --partitions 1', /^0 Created/],
  ['topics @ --create --topic wide --partitions 2', /^0 Created/],
  ['topics @ --alter --topic wide --partitions 3', /^0/],
  ['topics @ --describe --topic jobs', /^0 .*PartitionCount: 1/],
  ['topics @ --describe --under-replicated-partitions', /^0/],
  ['topics @ --list', /^0 jobs wide/],
  ['configs @ --alter --topic jobs --add-config retention.ms=3600000', /^0 Completed/],
  ['configs @ --describe --entity-type topics', /^0 .*jobs/],
  ['configs @ --alter --group workers --add-config share.auto.offset.reset=earliest', /^0 Completed/],
  ['configs @ --alter --group timed --add-config share.auto.offset.reset=earliest', /^0 Completed/],
  ['configs @ --describe --entity-type groups', /^0 .*workers/],
  ['configs @ --alter --broker-defaults --add-config log.retention.ms=7200000', /^0 Completed/],
  ['configs @ --describe --entity-type brokers', /^0 .*broker/],
  ['configs @ --describe --entity-type users', /^0/],
  ['configs @ --describe --entity-type clients', /^0/],
  ['configs @ --describe --entity-type ips', /^0/],
  ['configs @ --describe --entity-type client-metrics', /^0/],
  ['configs @ --alter --client shop --add-config producer_byte_rate=1000', /^1 .*peers do not throttle clients/],
  ['configs @ --alter --ip 127.0.0.1 --add-config connection_creation_rate=9', /^1 .*peers do not throttle clients/],
  ['configs @ --describe --broker-logger BROKER', /^1 .*Only topics, brokers and groups have configs/],
  ['console-producer @ --topic jobs --sync --request-timeout-ms 30000', /^0/],
  ['get-offsets @ --topic jobs', /^0 jobs:0:2/],
  ['console-consumer @ --topic jobs --group billing --from-beginning --max-messages 2', /^0 .*tea milk/],
  ['console-share-consumer @ --topic jobs --group workers --max-messages 2', /^0 .*tea milk/],
  ['groups @ --list', /^0 (?=.*billing Classic consumer).*workers Share share/],
  ['consumer-groups @ --list --state', /^0 .*billing Empty$/],
  ['consumer-groups @ --describe --group billing', /^0 .*billing jobs 0 2 2 0/],
  ['consumer-groups @ --describe --all-groups --members --verbose', /^0/],
  ['consumer-groups @ --reset-offsets --group billing --all-topics --to-earliest --execute', /^0 .*billing jobs 0 0/],
  ['consumer-groups @ --delete-offsets --group billing --topic jobs', /^0 .*Successful/],
  ['consumer-groups @ --delete --group billing', /^0 .*successful/],
  ['share-groups @ --list --state', /^0 .*workers Empty/],
  ['share-groups @ --describe --group workers', /^0 .*workers jobs 0 2 0/],
  ['share-groups @ --describe --group workers --state', /^0 .*Empty 0/],
  ['share-groups @ --describe --group workers --members', /^0 .*no active members/],
  ['share-groups @ --reset-offsets --group workers --topic jobs --to-earliest --execute', /^0 .*workers jobs 0 0/],
  ['share-groups @ --describe --group workers', /^0 .*workers jobs 0 0 2/],
  ['share-groups @ --delete-offsets --group workers --topic jobs', /^0 .*Successful/],
  ['share-groups @ --delete --group workers', /^0 .*successful/],
  ['streams-groups @ --list', /^0$/],
  ['streams-groups @ --describe --group app', /is not a streams group/],
  ['streams-application-reset @ --application-id app --input-topics jobs', /^0 .*Done/],
  ['producer-perf-test @ --topic wide --num-records 100 --record-size 10 --throughput -1', /^0 .*100 records sent/],
  ['consumer-perf-test @ --topic wide --num-records 100 --timeout 60000', /^0 .*, 100, /],
  ['share-consumer-perf-test @ --topic wide --group timed --num-records 100 --timeout 60000', /^0 .*, 100, /],
  ['verifiable-producer @ --topic wide --max-messages 2', /^0 .*startup_complete/],
  ['verifiable-consumer @ --topic jobs --group-id checked --max-messages 2', /^0 .*offsets_committed/],
  ['e2e-latency @ --topic jobs --num-records 5 --producer-acks all --record-size 10', /^0 .*Percentiles/],
  ['delete-records @ --offset-json-file %offsets', /^0 .*low_watermark: 1/],
  ['transactions @ list', /^0 TransactionalId/],
  ['transactions @ describe --transactional-id shop', /^1 .*Failed to describe transaction state/],
  ['transactions @ describe-producers --topic jobs --partition 0', /^0 ProducerId/],
  ['transactions @ find-hanging --topic jobs', /^0 Topic/],
  [
    'transactions @ abort --topic jobs --partition 0 --producer-id 7 --producer-epoch 0 --coordinator-epoch 0',
    /^1 .*Failed to abort/,
  ],
  ['transactions @ forceTerminateTransaction --transactionalId shop', /^0/],
  ['broker-api-versions @', /^0 .*ShareFetch\(78\): 1 to 2/],
  ['cluster cluster-id @', /^0 Cluster ID/],
  ['cluster list-endpoints @', /^0 ID HOST/],
  ['cluster unregister @ --id BROKER', /^1 .*Brokers are not registered/],
  ['features @ describe', /^0 .*share.version/],
  ['features @ upgrade --feature share.version=1', /^0 .*upgraded/],
  ['features @ disable --feature share.version', /^1 .*fixed by the release/],
  ['metadata-quorum @ describe --status', /^0 .*LeaderId/],
  ['metadata-quorum @ describe --replication', /^0 .*Leader/],
  ['metadata-quorum @ remove-controller -i 1 -d AAAAAAAAAAAAAAAAAAAAAg', /^1 .*voters themselves/],
  ['log-dirs @ --describe', /^0 .*jobs-0/],
  ['leader-election @ --election-type preferred --all-topic-partitions', /^0/],
  ['reassign-partitions @ --generate --topics-to-move-json-file %topics --broker-list BROKERS', /^0 .*Proposed/],
  ['reassign-partitions @ --execute --reassignment-json-file %plan', /^0 .*Successfully started/],
  ['reassign-partitions @ --verify --reassignment-json-file %plan', /^0 .*Status of partition/],
  ['reassign-partitions @ --list', /^0/],
  ['reassign-partitions @ --cancel --reassignment-json-file %plan', /^0/],
  ['client-metrics @ --list', /^0$/],
  ['client-metrics @ --describe', /^0$/],
  ['client-metrics @ --alter --name all --interval 1000', /^1 .*Only topics, brokers and groups have configs/],
  ['delegation-tokens @ --describe --command-config %empty', /^1 .*Delegation Token requests are not allowed/],
  ['delegation-tokens @ --create --max-life-time-period -1 --command-config %empty', /^1 .*are not allowed/],
  ['acls @ --list', /^0/],
  ['topics @ --delete --topic wide', /^0/],
  ['configs @ --alter --user ann --add-config SCRAM-SHA-256=[password=secret-of-ann]', /^0 Completed/],
]

test("the manual's example of a share group is among the commands", () => {
  const lines = [...textOf('docs/protocols/kafka.md').matchAll(/^kafka-(\S+)\.sh --bootstrap-server \S+ (.*)$/gm)]
  const isRun = ([, script, args]) => commands.some(([command]) => command === `${script} @ ${args}`)
  assert.equal(lines.map(isRun), [true, true])
})

testWithJava(test, "each command of Kafka's scripts works, or is refused with a reason", async (tools, java) => {
  const { bootstrap } = await clusterOf(tools)
  const program = start(tools, java(place('java/Scripts.java')))
  const answerTo = async (command: string) => {
    const [script, ...args] = command.replace('@', `--bootstrap-server ${bootstrap}`).split(' ')
    const name = classes[script].startsWith('kafka.') ? classes[script] : `org.apache.kafka.tools.${classes[script]}`
    const { length } = program.lines()
    program.stdin.write(`${name} ${args.join(' ')}\n`)
    await program.until(() => program.lines().length > length, command)
    return program.lines()[length].trim()
  }
  let ids = []
  const listsAll = async () => {
    ids = (await answerTo('cluster list-endpoints @')).match(/\d+(?= 127\.)/g)?.map(Number) ?? []
    return ids.length === 3
  }
  await program.until(listsAll, 'three brokers are listed')
  const folder = tools.dir()
  const files = {
    empty: undefined,
    offsets: { version: 1, partitions: [{ topic: 'jobs', partition: 0, offset: 1 }] },
    topics: { version: 1, topics: [{ topic: 'jobs' }] },
    plan: { version: 1, partitions: [{ topic: 'jobs', partition: 0, replicas: ids }] },
  }
  for (const [name, content] of Object.entries(files)) writeFileSync(join(folder, name), JSON.stringify(content) ?? '')
  const wrong = []
  for (const [command, expected] of commands) {
    const filled = command.replace('BROKERS', ids.join()).replace('BROKER', ids[0]).replace('%', `${folder}/`)
    const answer = await answerTo(filled)
    if (!expected.test(answer)) wrong.push(`${command}: ${answer.slice(0, 400)}`)
  }
  assert.is(wrong.join('\n'), '')
})

test.run()
