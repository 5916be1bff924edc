/** A Kafka Connect worker in distributed mode keeps its settings, offsets and status in three peers. */
import { appendFileSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import * as assert from 'uvu/assert'
import { freePort } from '../../../sim/bench/systems/daemon.ts'
import { linesOf } from '../../helper/process.ts'
import { suite } from '../../helper/suite.ts'
import { clusterOf } from './cluster.ts'
import { testWithJava } from './java.ts'
import { start } from './program.ts'

const test = suite('client')

testWithJava(test, "Kafka Connect's file source and sink copy a file, also after a restart", async (tools, java) => {
  const { bootstrap } = await clusterOf(tools)
  const folder = tools.dir()
  const [source, sink, settings] = [join(folder, 'source'), join(folder, 'sink'), join(folder, 'worker.properties')]
  const api = `http://127.0.0.1:${await freePort()}`
  writeFileSync(settings, workerSettings(bootstrap, api))
  writeFileSync(source, 'one\ntwo\n')
  writeFileSync(sink, '')
  const startWorker = () => start(tools, java('org.apache.kafka.connect.cli.ConnectDistributed', settings))
  const copied = () => linesOf(readFileSync(sink))
  // The worker refuses requests while it starts and while it rebalances.
  const configure = (name: string, config: object) =>
    fetch(`${api}/connectors/${name}/config`, {
      method: 'PUT',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify(config),
    }).then(
      ({ ok }) => ok,
      () => false,
    )

  const first = startWorker()
  const connectors = {
    source: { 'connector.class': 'FileStreamSource', file: source, topic: 'lines' },
    sink: {
      'connector.class': 'FileStreamSink',
      file: sink,
      topics: 'lines',
      'consumer.override.isolation.level': 'read_committed',
    },
  }
  for (const [name, config] of Object.entries(connectors))
    await first.until(() => configure(name, config), `the worker accepts the ${name}`)
  await first.until(() => copied().length >= 2, 'the first lines are copied')
  await first.stop()

  appendFileSync(source, 'three\n')
  await startWorker().until(() => copied().includes('three'), 'the last line is copied')
  assert.equal(copied(), ['one', 'two', 'three'])
})

function workerSettings(bootstrap: string, api: string): string {
  return `
    bootstrap.servers=${bootstrap}
    listeners=${api}
    group.id=connect
    config.storage.topic=connect-configs
    offset.storage.topic=connect-offsets
    status.storage.topic=connect-status
    key.converter=org.apache.kafka.connect.storage.StringConverter
    value.converter=org.apache.kafka.connect.storage.StringConverter
    exactly.once.source.support=enabled
    plugin.discovery=service_load
  `
}

test.run()
