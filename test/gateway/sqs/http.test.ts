/** GET requests, presigned URLs, and connections that say nothing. */
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { get } from 'node:http'
import { type AddressInfo, connect } from 'node:net'
import { connect as connectTls } from 'node:tls'
import { SQSClient } from '@aws-sdk/client-sqs'
import * as assert from 'uvu/assert'
import { serverFor } from '../../../node/gateway/sqs/http-server.ts'
import { serveSqs } from '../../../node/sqs.ts'
import { peerOf } from '../../helper/mesh.ts'
import { suite } from '../../helper/suite.ts'
import { certificates } from '../certificates.ts'
import { endpointOf, queueIn } from './endpoint.ts'

const test = suite('sqs')

/** Without the headers that `fetch` adds. */
async function ask(url: string, headers: Record<string, string> = {}): Promise<{ status: number; text: string }> {
  const [response] = await once(get(url, { headers, agent: false }), 'response')
  return { status: response.statusCode, text: Buffer.concat(await response.toArray()).toString() }
}

test('programs may ask with GET, and web pages may not', async ({ use }) => {
  const endpoint = await endpointOf(use)
  const url = await queueIn(endpoint, 'jobs')
  for (const headers of [
    { 'sec-fetch-site': 'cross-site' },
    { 'sec-fetch-site': 'none' },
    { 'user-agent': 'Mozilla/5.0' },
    { referer: 'http://127.0.0.1:1/' },
    { origin: 'null' },
  ] as Record<string, string>[])
    assert.is((await ask(`${url}?Action=DeleteQueue`, headers)).status, 403)
  assert.is((await ask(`${url}/?Action=SendMessage&MessageBody=a+b`)).status, 200)
  const { text } = await ask(`${url}?Action=ReceiveMessage&WaitTimeSeconds=20`, { accept: 'application/json' })
  assert.is(JSON.parse(text).ReceiveMessageResponse.ReceiveMessageResult.messages[0].Body, 'a b')
  assert.equal(await ask(url), { status: 404, text: '<UnknownOperationException/>' })
  assert.match((await ask(`${url}?Action=ListQueues`)).text, '<Code>InvalidAction</Code>')
})

test('forms may have empty lists, and answers are valid XML whatever they repeat', async ({ use }) => {
  const url = await queueIn(await endpointOf(use), 'jobs')
  const textOf = async (form: string) => (await ask(`${url}?Action=${form}`)).text
  assert.match(await textOf('ReceiveMessage&AttributeNames=&MessageAttributeName='), '<ReceiveMessageResult/>')
  assert.match(await textOf('SendMessageBatch&Entries='), 'EmptyBatchRequest')
  assert.match(await textOf('DeleteMessageBatch&DeleteMessageBatchRequestEntry.1.Id='), 'InvalidBatchEntryId')
  await textOf('TagQueue&Tag.Key=a%01&Tag.Value=%EF%BF%BF%09%3C')
  assert.match(await textOf('ListQueueTags'), '<Tag><Key>a\ufffd</Key><Value>\ufffd\t&lt;</Value></Tag>')
  assert.match(await textOf('DeleteMessage&ReceiptHandle=%00'), 'handle &quot;\ufffd&quot; is not')
})

test('a presigned URL works in any client until it expires, and only as it was signed', async ({ use }) => {
  const server = use(await serveSqs({ peer: await peerOf(use), listen: '127.0.0.1:0', users: { ann: 'secret' } }))
  const credentials = { accessKeyId: 'ann', secretAccessKey: 'secret' }
  const client = new SQSClient({ endpoint: server.endpoint, region: 'eu-west-1', credentials })
  use(() => client.destroy())
  const signer = (await client.config.signer()) as unknown as {
    presign(request: object, options: object): Promise<{ query: Record<string, string> }>
  }
  const presigned = async (query: Record<string, string>, ageMinutes = 0, expiresIn = 3_600) => {
    const request = { method: 'GET', path: '/', headers: { host: server.address }, query }
    const signed = await signer.presign(request, { expiresIn, signingDate: new Date(Date.now() - ageMinutes * 60_000) })
    return `${server.endpoint}/?${new URLSearchParams(signed.query)}`
  }
  const create = await presigned({ Action: 'CreateQueue', QueueName: 'jobs' }, 30)
  assert.is((await ask(create, { 'sec-fetch-site': 'cross-site' })).status, 200)
  const names = { 'AttributeName.1': 'QueueArn', 'AttributeName.10': 'Policy' }
  const describe = { Action: 'GetQueueAttributes', QueueUrl: 'jobs', ...names }
  assert.match((await ask(await presigned(describe))).text, 'arn:aws:sqs:eu-west-1:')
  assert.match((await ask(create.replace('jobs', 'other'))).text, 'SignatureDoesNotMatch')
  assert.match((await ask(create, { 'x-amz-target': 'AmazonSQS.ListQueues' })).text, 'IncompleteSignature')
  assert.match((await ask(await presigned(describe, 2, 60))).text, 'Signature expired')
  assert.match((await ask(`${server.endpoint}/?Action=ListQueues`)).text, 'MissingAuthenticationToken')
})

const certificate = {
  cert: readFileSync(certificates.old.cert, 'utf8'),
  key: readFileSync(certificates.old.key, 'utf8'),
}

for (const [kind, hasTls, shakesHands] of [
  ['without TLS', false, false],
  ['before its TLS handshake', true, false],
  ['after its TLS handshake', true, true],
] as const)
  test(`a connection that is silent ${kind} ends, and does not hold up closing`, async ({ use }) => {
    const silentTo = async (sqsHeadersMs: number) => {
      const timeouts = { sqsHeadersMs, sqsRequestMs: 600_000, sqsIdleMs: 600_000 }
      const http = serverFor({ certificate: hasTls ? certificate : undefined }, () => undefined, timeouts)
      use(() => http.close())
      await once(http.server.listen(0, '127.0.0.1'), 'listening')
      const where = { host: '127.0.0.1', port: (http.server.address() as AddressInfo).port }
      const socket = shakesHands ? connectTls({ ...where, ca: certificate.cert }) : connect(where)
      const ended = new Promise((resolve) =>
        socket
          .on('error', () => undefined)
          .resume()
          .once('close', resolve),
      )
      await once(http.server, 'connection')
      return { http, ended }
    }
    await (await silentTo(500)).ended
    const patient = await silentTo(600_000)
    await patient.http.close()
    await patient.ended
    assert.is(patient.http.server.listening, false)
  })

test.run()
