/**
 * Runs the example of docs/protocols/activemq.md: a device publishes over MQTT, JMS selects, and a worker receives over
 * SQS.
 */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import * as assert from 'uvu/assert'
import { blocksOf, modules, pages } from '../../helper/manual.ts'
import { Neighbourhood } from '../../helper/process.ts'
import { suite } from '../../helper/suite.ts'
import { run, start } from '../kafka/program.ts'
import { compiled, testWithJava } from './java.ts'

const test = suite('client')
const blocks = blocksOf(pages.find(({ path }) => path === 'docs/protocols/activemq.md')?.text ?? '')
const ports = { openwire: 61616, mqtt: 1883, sqs: 9324 }

await testWithJava(test, 'the example of the manual takes a reading from a device to a worker', async (tools) => {
  const serve = Object.keys(ports).map((protocol) => `${protocol}=127.0.0.1:0`)
  const { events } = await new Neighbourhood(tools).up('peer', ['--no-discovery', '--serve', serve.join(',')])
  const { serves } = events[0] as unknown as { serves: Record<string, string> }
  const fileOf = (name: string, words: string) => {
    let code = blocks.find((block) => block.code.includes(words))?.code ?? ''
    for (const [protocol, port] of Object.entries(ports))
      code = code.replace(`127.0.0.1:${port}`, new URL(serves[protocol] ?? '').host)
    const file = join(tools.dir(), name)
    writeFileSync(
      file,
      code.replace(/(?<=from )'([^']+)'/g, (_, module: string) => JSON.stringify(modules[module])),
    )
    return file
  }
  const java = await compiled(tools, join(import.meta.dirname, 'java/pom.xml'), [fileOf('Alarms.java', 'class Alarms')])
  const alarms = start(tools, java('Alarms'))
  await alarms.until(() => alarms.lines().includes('listening'), 'the JMS program listens')
  await run(tools, [process.execPath, fileOf('device.mjs', 'mqtt.connectAsync')])
  const printed = await run(tools, [process.execPath, fileOf('worker.mjs', 'SQSClient')])
  assert.equal(printed, ['topic://sensors.2.temperature is at 21.5'])
})

test.run()
