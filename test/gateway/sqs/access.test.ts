/** Users and certificates of the SQS endpoint, with the unmodified AWS SDK. */
import { copyFileSync, readFileSync, writeFileSync } from 'node:fs'
import { Agent } from 'node:https'
import { join } from 'node:path'
import { connect } from 'node:tls'
import * as sqs from '@aws-sdk/client-sqs'
import * as assert from 'uvu/assert'
import { limits } from '../../../node/base/limits.ts'
import { isError } from '../../../node/index.ts'
import { type SqsOptions, serveSqs } from '../../../node/sqs.ts'
import { eventsOf, peerOf } from '../../helper/mesh.ts'
import { suite, type TestTools } from '../../helper/suite.ts'
import { until } from '../../helper/until.ts'
import { certificates } from '../certificates.ts'
import { refusalOf } from './endpoint.ts'

const test = suite('sqs')
const listen = '127.0.0.1:0'
const users = { ann: 'wonder/land+1', bob: 'builder' }

interface Login {
  user?: string
  password?: string
  ca?: string
}

function clientOf(use: TestTools['use'], endpoint: string, { user = 'ann', password = users.ann, ca }: Login = {}) {
  const client = new sqs.SQSClient({
    endpoint,
    region: 'eu-west-1',
    credentials: { accessKeyId: user, secretAccessKey: password },
    maxAttempts: 1,
    requestHandler: { httpsAgent: new Agent({ ca }) },
  })
  use(() => client.destroy())
  return client
}

test('users sign their requests, and others are told what is wrong', async ({ use }) => {
  const peer = await peerOf(use)
  const { endpoint } = use(await serveSqs({ peer, listen, users }))
  const create = (login?: Login) =>
    clientOf(use, endpoint, login).send(new sqs.CreateQueueCommand({ QueueName: 'jobs' }))
  assert.is((await create()).QueueUrl, `${endpoint}/000000000000/jobs`)
  assert.is((await create({ user: 'bob', password: users.bob })).QueueUrl, `${endpoint}/000000000000/jobs`)
  assert.match(await refusalOf(create({ user: 'eve' })), /^InvalidClientTokenId: .*no user .* eve/)
  assert.match(await refusalOf(create({ user: 'bob' })), /^SignatureDoesNotMatch: .*Secret Access Key/)
  // The status names who uses it.
  const [served] = (await peer.status()).serves ?? []
  assert.equal(served?.clients.map(({ user }) => user).sort(), ['ann', 'bob'])
})

test('a request without a signature is refused in its own protocol, also while its large body still comes', async ({
  use,
}) => {
  const { endpoint } = use(await serveSqs({ peer: await peerOf(use), listen, users }))
  const ask = async (body: string, headers: Record<string, string> = {}) => {
    const response = await fetch(endpoint, { method: 'POST', body, headers })
    return [response.status, response.headers.get('x-amzn-query-error'), await response.text()] as const
  }
  const [status, code, text] = await ask('{}', { 'x-amz-target': 'AmazonSQS.ListQueues' })
  assert.equal([status, code], [403, 'MissingAuthenticationToken;Sender'])
  assert.is(JSON.parse(text).__type, 'com.amazon.coral.service#MissingAuthenticationTokenException')
  const [, , xml] = await ask(`Action=SendMessage&MessageBody=${'x'.repeat(limits.sqsBodyBytesMax - 100)}`)
  assert.match(xml, '<Error><Type>Sender</Type><Code>MissingAuthenticationToken</Code>')
})

test('beyond loopback there have to be users, and all files have to be right, before a port opens', async ({
  use,
  dir,
}) => {
  const peer = await peerOf(use)
  const { old, renewed } = certificates
  const file = (name: string, text: string, mode = 0o600) => {
    const path = join(dir(), name)
    writeFileSync(path, text, { mode })
    return path
  }
  const refused: [Partial<SqsOptions>, says: RegExp][] = [
    [{ listen: '192.0.2.1:9324' }, /without users.*--users FILE/],
    [{ listen: 'example.org:9324' }, /without users/],
    [{ listen: '9324' }, /HOST:PORT/],
    [{ users: {} }, /no users are listed/],
    [{ users: { 'a b': 'c' } }, /"a b" is not a valid user name/],
    [{ users: { ann: '' } }, /ann has no password/],
    [{ users: '/nowhere' }, /\/nowhere cannot be read/],
    [{ users: file('words', '# people\n\nann:x\nsecret\n') }, /words:4 is not NAME:PASSWORD/],
    [{ users: file('twice', 'ann:x\nann:y') }, /ann is listed twice/],
    [{ tls: { cert: old.cert, key: renewed.key } }, /key values mismatch/],
    [{ tls: { cert: file('empty', ''), key: old.key } }, /one of the files is empty/],
  ]
  for (const [options, says] of refused) {
    const error = await serveSqs({ peer, listen, ...options }).catch((error: unknown) => error)
    assert.ok(isError(error, 'InvalidOption'), JSON.stringify(options))
    assert.match(error.message, says)
  }
  assert.is((await peer.status()).serves, undefined)
})

test(
  'a renewed certificate and changed users count without a restart, and broken files change nothing',
  async ({ use, dir }) => {
    const { old, renewed } = certificates
    const [cert, key, list] = ['cert.pem', 'key.pem', 'users'].map((name) => join(dir(), name)) as [
      string,
      string,
      string,
    ]
    copyFileSync(old.cert, cert)
    copyFileSync(old.key, key)
    writeFileSync(list, '\uFEFF# people\r\nann:wonder/land+1\r\n', { mode: 0o600 })
    const peer = await peerOf(use)
    const events = eventsOf(peer)
    const { endpoint } = use(await serveSqs({ peer, listen, users: list, tls: { cert, key } }))
    const ca = [old.cert, renewed.cert].map((path) => readFileSync(path, 'utf8')).join('')
    const listQueues = (login: Login = {}) =>
      clientOf(use, endpoint, { ca, ...login }).send(new sqs.ListQueuesCommand({}))
    const { port } = new URL(endpoint)
    const nameNow = async () => {
      const socket = connect({ host: '127.0.0.1', port: Number(port), rejectUnauthorized: false })
      await new Promise((resolve) => socket.once('secureConnect', resolve))
      const { subject } = socket.getPeerCertificate()
      socket.destroy()
      return subject.CN
    }
    assert.match(endpoint, /^https:/)
    await listQueues()
    assert.is(await nameNow(), 'old.grapevine.test')

    copyFileSync(renewed.cert, cert)
    writeFileSync(list, 'bob')
    const refused = () => events.filter(({ type }) => type === 'file-refused')
    await until(() => refused().length === 2, 30_000, 'both files are refused')
    assert.is((await peer.status()).troubles.length, 2)
    await listQueues()
    assert.is(await nameNow(), 'old.grapevine.test')

    copyFileSync(renewed.key, key)
    writeFileSync(list, 'ann:changed\nbob:builder')
    await until(async () => (await peer.status()).troubles.length === 0, 30_000, 'both files are right')
    assert.is(await nameNow(), 'new.grapevine.test')
    await listQueues({ user: 'bob', password: 'builder' })
    await listQueues({ password: 'changed' })
    assert.match(await refusalOf(listQueues()), /^SignatureDoesNotMatch/)
  },
  { deadlineMs: 90_000 },
)

test.run()
