/** `up --serve` answers in the protocols of other systems. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import * as assert from 'uvu/assert'
import { user } from '../../cli/options/argument.ts'
import { serving, withDefaults } from '../../cli/options/serve.ts'
import { PulsarClient } from '../gateway/pulsar/client.ts'
import { Neighbourhood } from '../helper/process.ts'
import { suite } from '../helper/suite.ts'
import { until } from '../helper/until.ts'

const test = suite('cli')

test('protocols are asked for by name, with an address or all together', () => {
  assert.equal(serving('sqs'), [{ protocol: 'sqs' }])
  const [first, ...others] = serving('all, sqs=127.0.0.1:1')
  assert.equal([first, others], [{ protocol: 'sqs', listen: '127.0.0.1:1' }, serving('everything').slice(1)])
  assert.is(others.length, 9)
  for (const wrong of ['', 'sqs,', 'SQS', 'constructor', 'all=127.0.0.1:1'])
    assert.throws(
      () => serving(wrong),
      /Give sqs, amqp, kafka, stomp, openwire, mqtt, pulsar, pulsar-admin, rabbitmq-api, schema-registry, activemq, all or everything/,
      wrong,
    )
})

test('a protocol can have several listeners, and each takes the common options that it does not rule out', () => {
  const given = serving(
    'kafka=[::]:9092?cert=c&key=k,kafka=[::]:1?plain&anonymous',
    serving('sqs=[::]?plain,amqp=[::]?plain,kafka=[::]'),
  )
  const [users, tls] = ['users', { cert: 'cert', key: 'key' }]
  assert.equal(JSON.parse(JSON.stringify(withDefaults(given, { users, tls, advertise: 'here' }))), [
    { protocol: 'sqs', listen: '[::]:9324', plain: true, users },
    { protocol: 'amqp', listen: '[::]:5672', plain: true, users },
    { protocol: 'kafka', listen: '[::]:9092', users, tls: { cert: 'c', key: 'k' }, advertise: 'here' },
    { protocol: 'kafka', listen: '[::]:1', plain: true, anonymous: true, name: '2' },
  ])
  for (const [wrong, says] of Object.entries({
    'amqp?plain=no': 'no option "plain=no"',
    'amqp?name=': 'no option',
    'amqp?advertise=x': 'advertises no address',
    'kafka?dialect=rabbitmq': 'has no dialects',
    'mqtt?dialect=other': 'activemq or rabbitmq',
    'amqp?cert=c': 'need each other',
    'amqp=a:1?name=x,amqp=a:2?name=x': 'Two listeners',
  }))
    assert.throws(() => serving(wrong), new RegExp(says))
})

test('a listener can have another dialect than the others', () => {
  const listeners = withDefaults(serving('amqp,stomp?dialect=activemq'), { dialect: 'rabbitmq' })
  assert.equal(
    listeners.map(({ dialect }) => dialect),
    ['rabbitmq', 'activemq'],
  )
})

test('every option of `up` can come from a variable, and a readable users file is a warning', async (tools) => {
  const here = new Neighbourhood(tools)
  const users = join(here.root, 'users')
  writeFileSync(users, 'ann:secret', { mode: 0o644 })
  const env = {
    GRAPEVINE_SERVE: 'sqs=127.0.0.1:0 sqs=127.0.0.1:0?anonymous&name=open',
    GRAPEVINE_USERS: users,
    GRAPEVINE_EPHEMERAL: 'true',
    GRAPEVINE_NO_DISCOVERY: '1',
    GRAPEVINE_JSON: 'TRUE',
  }
  const peer = here.start(['up'], undefined, { env })
  const { data, serves } = JSON.parse(await until(() => /^.*\n/.exec(peer.output().toString())?.[0], 20_000))
  const statusOf = async (url) => (await fetch(url, { method: 'POST', body: 'Action=ListQueues' })).status
  assert.equal([data, await statusOf(serves.sqs), await statusOf(serves['sqs:open'])], [null, 403, 200])
  await until(() => peer.errors().includes('others can read the passwords'))
  const refused = await here.start(['up'], undefined, { env: { GRAPEVINE_STRICT: 'yes' } }).ended
  assert.equal([refused.code, /GRAPEVINE_STRICT: .*true or false/.test(refused.stderr)], [2, true])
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
