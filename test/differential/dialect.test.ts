/** Compares three peers with what `record.ts` has recorded on RabbitMQ 4.2.5. */
import { readFileSync } from 'node:fs'
import * as assert from 'uvu/assert'
import { startCluster } from '../../node/testing.ts'
import { suite } from '../helper/suite.ts'
import { playDialect } from './dialect.ts'
import { playInvalid } from './invalid.ts'

const test = suite('differential')
const recorded = (name: string) => JSON.parse(readFileSync(new URL(`${name}.json`, import.meta.url), 'utf8'))
const deadline = { deadlineMs: 300_000 }

/** RabbitMQ accepts the first request, and fails with an internal error on the other two. */
const ownOutcomes = {
  'quorum x-delivery-limit="three"': '406 channel',
  'stream x-max-age="week"': '406 channel',
  'stream: consume from an invalid offset': '406 channel',
}

test(
  'three peers refuse what RabbitMQ refuses, and close the same',
  async ({ use }) => {
    const { members } = use(await startCluster({ peers: 3, serve: ['amqp'] }))
    assert.equal(await playInvalid(members.map(({ serves }) => serves.amqp)), {
      ...recorded('invalid'),
      ...ownOutcomes,
    })
  },
  deadline,
)

test(
  "in RabbitMQ's dialect, each protocol receives from each other what RabbitMQ delivers",
  async ({ use }) => {
    const { members } = use(await startCluster({ peers: 3, serve: ['amqp', 'mqtt', 'stomp'], dialect: 'rabbitmq' }))
    const nodes = members.map(({ serves }) =>
      Object.fromEntries(Object.entries(serves).map(([name, url]) => [name, new URL(url).host])),
    )
    assert.equal(await playDialect(nodes), recorded('dialect'))
  },
  deadline,
)

test.run()
