import { join } from 'node:path'
import * as assert from 'uvu/assert'
import { endpointOf } from '../../gateway/amqp091/endpoint.ts'
import { acquainted, meshOf } from '../../helper/mesh.ts'
import { suite, type TestTools } from '../../helper/suite.ts'
import { run, works } from '../kafka/program.ts'
import { classpathOf } from '../maven.ts'

const test = suite('client')
const name = 'Qpid JMS uses queues, topics, selectors and transactions through three peers'
const place = (file: string) => join(import.meta.dirname, 'java', file)
const flags = [
  '-XX:TieredStopAtLevel=1',
  '-XX:+UseSerialGC',
  '-Xmx300m',
  '-Dorg.slf4j.simpleLogger.defaultLogLevel=warn',
]

async function useJms(tools: TestTools): Promise<void> {
  const classpath = await classpathOf(place('pom.xml'))
  const peers = await meshOf(tools.use, 3)
  await acquainted(peers)
  const urls = await Promise.all(peers.map(async (peer) => (await endpointOf(tools.use, peer)).server.endpoint))
  assert.equal(await run(tools, ['java', ...flags, '-cp', classpath, place('Features.java'), ...urls]), [
    'bodies: [text, 3000000, c, 5, 7, null]',
    'selector: [9007199254740993, Long, 7, null]',
    'delay: [later, null]',
    'transactions: [committed 2, null, null]',
    'browser: [a, b, false, false]',
    'request: [answer]',
    'request: [answer]',
    'client id: [InvalidClientIDRuntimeException]',
    'subscriptions: [3, 4, 3, 4, [3, 4], 0]',
    'unsubscribed: [InvalidDestinationRuntimeException]',
    'redelivered: [true]',
  ])
}

if (process.env.GRAPEVINE_JAVA !== '1') test.skip(name, 'it downloads libraries for long: set GRAPEVINE_JAVA=1')
else if (await works(['mvn', '--version'])) test(name, useJms, { deadlineMs: 400_000 })
else test.skip(name, 'Maven and Java are not here')

test.run()
