/** `up --serve` answers in the protocols of other systems. */
import * as assert from 'uvu/assert'
import { user } from '../../cli/argument.ts'
import { serving } from '../../cli/serve.ts'
import { PulsarClient } from '../gateway/pulsar/client.ts'
import { Neighbourhood } from '../helper/process.ts'
import { suite } from '../helper/suite.ts'
import { until } from '../helper/until.ts'

const test = suite('cli')

test('protocols are asked for by name, with an address or all together', () => {
  assert.equal([...serving('sqs')], [['sqs', undefined]])
  assert.equal(
    [...serving('all, sqs=127.0.0.1:1')],
    [
      ['sqs', '127.0.0.1:1'],
      ['amqp', undefined],
    ],
  )
  for (const wrong of ['', 'sqs,', 'SQS', 'constructor', 'all=127.0.0.1:1'])
    assert.throws(
      () => serving(wrong),
      /Give sqs, amqp, kafka, stomp, openwire, mqtt, pulsar, pulsar-admin, rabbitmq-api, schema-registry, activemq or all/,
      wrong,
    )
})

test('users are a name and a password, and several of them stand on lines of their own', () => {
  assert.equal(user('bob:a:b', { ann: 'x' }), { ann: 'x', bob: 'a:b' })
  assert.equal(user('ann:x\n\n bob:y\n'), { ann: 'x', bob: 'y' })
  for (const wrong of ['ann', 'ann:', ':x']) assert.throws(() => user(wrong), /NAME:PASSWORD/, wrong)
})

test('a peer says where it serves SQS, answers there, and tells who asked', async (tools) => {
  const here = new Neighbourhood(tools)
  const peer = await here.up('peer', ['--no-discovery', '--serve', 'sqs=127.0.0.1:0'])
  const [ready] = peer.events as [{ event: string; serves?: { sqs: string } }]
  const endpoint = ready.serves?.sqs ?? ''
  const headers = { 'x-amz-target': 'AmazonSQS.ListQueues', 'user-agent': 'shop/1.2' }
  const response = await fetch(endpoint, { method: 'POST', headers, body: '{}' })
  assert.equal(await response.json(), {})
  const said = (await peer.run(['status'])).stdout.toString()
  assert.match(said, /^SERVES +AT +CONNECTIONS\napi .*\nsqs +http:\/\/127\.0\.0\.1:\d+ +1$/m)
  assert.match(said, /^shop\/1\.2 +127\.0\.0\.1 +- +sqs +1 .* ListQueues, \d+ s ago +0 +0$/m)
})

test('the users of a peer can come from a variable', async (tools) => {
  const here = new Neighbourhood(tools)
  const args = ['up', '--ephemeral', '--json', '--serve', 'sqs=127.0.0.1:0']
  const peer = here.start(args, undefined, { env: { GRAPEVINE_USER: 'ann:wonderland\nbob:builder\n' } })
  const [, endpoint = ''] = await until(() => /"serves":\{"sqs":"([^"]+)"/.exec(peer.output().toString()), 20_000)
  assert.is((await fetch(endpoint, { method: 'POST', body: 'Action=ListQueues' })).status, 403)
})

test("the size of Pulsar's messages reaches its server", async (tools) => {
  const args = ['--no-discovery', '--serve', 'pulsar=127.0.0.1:0', '--pulsar-max-message', '1MiB']
  const [ready] = (await new Neighbourhood(tools).up('peer', args)).events as [{ serves?: { pulsar: string } }]
  const client = await PulsarClient.open(tools.use, ready.serves?.pulsar)
  assert.is(client.greeting.maxMessageSize, 2 ** 20)
})

test('a peer that would serve a network without users ends, and says what to give', async (tools) => {
  const here = new Neighbourhood(tools)
  const { code, stderr } = await here.run(['up', '--ephemeral', '--no-discovery', '--serve', 'sqs=192.0.2.1:0'])
  assert.is(code, 2)
  assert.match(stderr, /--users FILE/)
})

test.run()
