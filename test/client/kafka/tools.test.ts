/** Kafka's console tools manage and use three peers. The shell scripts of a Kafka release only start these classes. */
import { existsSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import * as assert from 'uvu/assert'
import { certificates } from '../../gateway/certificates.ts'
import { suite, type TestTools } from '../../helper/suite.ts'
import { clusterOf, createUser, overTls } from './cluster.ts'
import { type Java, testWithJava } from './java.ts'
import { run } from './program.ts'

const test = suite('client')

const classes = {
  topics: 'org.apache.kafka.tools.TopicCommand',
  producer: 'org.apache.kafka.tools.ConsoleProducer',
  consumer: 'org.apache.kafka.tools.consumer.ConsoleConsumer',
  groups: 'org.apache.kafka.tools.consumer.group.ConsumerGroupCommand',
  offsets: 'org.apache.kafka.tools.GetOffsetShell',
  configs: 'kafka.admin.ConfigCommand',
  acls: 'org.apache.kafka.tools.AclCommand',
}

/** Returns a function that runs a tool, and resolves with its output. Runs of spaces in tables become one space. */
function toolsOn(tools: TestTools, java: Java, bootstrap: string) {
  const archive = join(tools.dir(), 'classes.jsa')
  return async (tool: keyof typeof classes, args: string, input?: string) => {
    // The console producer waits only 1.5 s for a response by default, which is too short on a busy machine.
    const patience = tool === 'producer' ? ['--request-timeout-ms', '30000'] : []
    // The first tool saves the classes that it has loaded, which halves the start of the later tools.
    const sharing = [
      '-Xlog:disable',
      `-XX:${existsSync(archive) ? 'SharedArchiveFile' : 'ArchiveClassesAtExit'}=${archive}`,
    ]
    const command = java(...sharing, classes[tool], '--bootstrap-server', bootstrap, ...patience, ...args.split(' '))
    const lines = await run(tools, command, input)
    return lines.map((line) => line.replace(/\s+/g, ' ').trim()).join('\n')
  }
}

testWithJava(test, 'the console tools create, describe, change and delete a topic', async (tools, java) => {
  const tool = toolsOn(tools, java, (await clusterOf(tools)).bootstrap)
  const create = '--create --topic orders --partitions 2 --replication-factor 3 --config retention.ms=3600000'
  assert.is(await tool('topics', create), 'Created topic orders.')
  await tool('topics', '--alter --topic orders --partitions 3')
  await tool('configs', '--alter --topic orders --add-config cleanup.policy=compact --delete-config retention.ms')
  const configs = await tool('configs', '--describe --topic orders')
  assert.match(configs, 'cleanup.policy=compact')
  assert.not.match(configs, 'retention.ms')
  const described = await tool('topics', '--describe --topic orders')
  assert.match(described, /PartitionCount: 3 ReplicationFactor: 3 Configs: .*cleanup.policy=compact/)
  assert.match(described, /Partition: 2 Leader: \d+ Replicas: \d+,\d+,\d+ Isr: \d+,\d+,\d+/)
  assert.match(await tool('configs', '--describe --entity-type brokers --all'), 'num.partitions=1')
  assert.is(await tool('topics', '--list'), 'orders')
  await tool('topics', '--delete --topic orders')
  assert.is(await tool('topics', '--list'), '')
})

testWithJava(test, "the console tools produce, consume, and show and reset a group's offsets", async (tools, java) => {
  const tool = toolsOn(tools, java, (await clusterOf(tools)).bootstrap)
  await tool(
    'producer',
    '--topic orders --compression-codec zstd --reader-property parse.key=true',
    'a\t1\nb\t2\nc\t3\n',
  )
  assert.is(await tool('offsets', '--topic orders'), 'orders:0:3')
  const consume = '--topic orders --group billing --from-beginning --formatter-property print.key=true --max-messages 2'
  assert.is(await tool('consumer', consume), 'a 1\nb 2')
  assert.is(await tool('groups', '--list'), 'billing')
  assert.match(await tool('groups', '--describe --group billing'), 'billing orders 0 2 3 1')
  await tool('groups', '--reset-offsets --group billing --topic orders --shift-by -1 --execute')
  assert.is(await tool('consumer', `${consume} --command-property group.protocol=consumer`), 'b 2\nc 3')
  assert.match(await tool('groups', '--describe --group billing --state'), / Empty 0$/)
  assert.match(await tool('groups', '--delete --group billing'), 'was successful')
  assert.is(await tool('groups', '--list'), '')
})

testWithJava(test, 'the ACL tool grants and revokes what a user with SCRAM and TLS may do', async (tools, java) => {
  const cluster = await clusterOf(tools, overTls)
  await createUser(cluster, 'root', { isAdministrator: true })
  await createUser(cluster, 'alice', { allowed: '^other$' })
  const tool = toolsOn(tools, java, cluster.bootstrap)
  const [root, alice] = [settingsOf(tools, 'root', 'SCRAM-SHA-512'), settingsOf(tools, 'alice', 'SCRAM-SHA-256')]
  const acls = (args: string) => tool('acls', `--command-config ${root} ${args}`)
  const produce = () => tool('producer', `--command-config ${alice} --topic orders --sync`, 'tea\n').catch(String)

  assert.match(await produce(), 'TopicAuthorizationException')
  await acls('--add --allow-principal User:alice --producer --consumer --topic orders --group billing')
  const listed = await acls('--list --topic orders')
  for (const operation of ['READ', 'WRITE', 'CREATE'])
    assert.match(listed, `principal=User:alice, host=*, operation=${operation}, permissionType=ALLOW`)
  assert.is(await produce(), '')
  const consume = `--command-config ${alice} --topic orders --group billing --from-beginning --max-messages 1`
  assert.is(await tool('consumer', consume), 'tea')
  await acls('--remove --force --allow-principal User:alice --operation Write --topic orders')
  assert.match(await produce(), 'TopicAuthorizationException')
  assert.match(await tool('acls', `--command-config ${alice} --list`).catch(String), 'ClusterAuthorizationException')
})

/** Writes the settings with which a tool logs in, and returns the path of the file. */
function settingsOf({ dir }: TestTools, user: string, mechanism: string): string {
  const path = join(dir(), 'client.properties')
  const module = 'org.apache.kafka.common.security.scram.ScramLoginModule'
  const settings = [
    'security.protocol=SASL_SSL',
    `sasl.mechanism=${mechanism}`,
    `sasl.jaas.config=${module} required username="${user}" password="password of ${user}";`,
    'ssl.truststore.type=PEM',
    `ssl.truststore.location=${certificates.old.cert}`,
  ]
  writeFileSync(path, settings.join('\n'))
  return path
}

test.run()
