import { join } from 'node:path'
import * as assert from 'uvu/assert'
import { startCluster } from '../../../node/testing.ts'
import { suite } from '../../helper/suite.ts'
import { compiled, testWithJava } from '../jms/java.ts'
import { run } from '../kafka/program.ts'

const test = suite('client')
const place = (file: string) => join(import.meta.dirname, 'java', file)

await testWithJava(test, "Spring's STOMP relay uses RabbitMQ's destinations through different peers", async (tools) => {
  const java = await compiled(tools, place('pom.xml'), [place('Relay.java')])
  const { members } = tools.use(await startCluster({ peers: 3, serve: ['stomp'], dialect: 'rabbitmq' }))
  assert.equal(await run(tools, java('Relay', ...members.map(({ serves }) => new URL(serves.stomp).port))), [
    '/topic/prices.eur text/plain;charset=UTF-8 hello',
    '/queue/errors-user1 text/plain;charset=UTF-8 hello',
    '/exchange/amq.direct/orders-user1 text/plain;charset=UTF-8 hello',
  ])
})

test.run()
