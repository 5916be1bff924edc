/** What tools such as Terraform ask for, in the order in which they ask. */
import { execFile } from 'node:child_process'
import { existsSync } from 'node:fs'
import { promisify } from 'node:util'
import * as assert from 'uvu/assert'
import { serveSqs } from '../../../node/sqs.ts'
import { meshOf, peerOf } from '../../helper/mesh.ts'
import { suite } from '../../helper/suite.ts'
import { queueArnOf, raw, servedBy } from './clients.ts'

const test = suite('sns tools')

const identity = 'STS names the account and the user of a signed request'
if (existsSync('/usr/bin/aws'))
  test(
    identity,
    async ({ use }) => {
      const { endpoint } = use(
        await serveSqs({ peer: await peerOf(use), listen: '127.0.0.1:0', users: { ci: 'secret' } }),
      )
      const ask = (AWS_SECRET_ACCESS_KEY) =>
        promisify(execFile)('/usr/bin/aws', ['sts', 'get-caller-identity', '--endpoint-url', endpoint], {
          env: {
            AWS_ACCESS_KEY_ID: 'ci',
            AWS_SECRET_ACCESS_KEY,
            AWS_DEFAULT_REGION: 'eu-west-1',
            AWS_EC2_METADATA_DISABLED: 'true',
          },
        })
      const Account = '000000000000'
      assert.equal(JSON.parse((await ask('secret')).stdout), {
        UserId: 'ci',
        Account,
        Arn: `arn:aws:iam::${Account}:user/ci`,
      })
      assert.match(await ask('wrong').catch(String), 'SignatureDoesNotMatch')
    },
    { deadlineMs: 90_000 },
  )
else test.skip(identity, 'the AWS command line is not here')

test('a queue can be subscribed before it exists, and gets the messages after its creation', async ({ use }) => {
  const [a, b] = await Promise.all((await meshOf(use, 2)).map((peer) => servedBy(use, peer)))
  const TopicArn = await a.topic('orders')
  await a.sns.subscribe({ TopicArn, Protocol: 'sqs', Endpoint: queueArnOf('jobs'), Attributes: raw })
  await b.sns.publish({ TopicArn, Message: 'dropped' })
  assert.is((await a.sqs.listQueues({})).QueueUrls, undefined)
  await a.sqs.createQueue({ QueueName: 'jobs' })
  await b.sns.publish({ TopicArn, Message: 'kept' })
  assert.equal(await a.bodies('jobs', 1), ['kept'])
})

test("AddPermission and RemovePermission edit the topic's policy", async ({ use }) => {
  const { sns, topic } = await servedBy(use)
  const TopicArn = await topic('orders')
  const statements = async () => JSON.parse((await sns.getTopicAttributes({ TopicArn })).Attributes.Policy).Statement
  const asked = { TopicArn, Label: 'shop', AWSAccountId: ['111122223333'], ActionName: ['Publish'] }
  const before = await statements()
  await sns.addPermission(asked)
  const added = { Effect: 'Allow', Principal: { AWS: 'arn:aws:iam::111122223333:root' }, Action: 'SNS:Publish' }
  assert.equal(await statements(), [...before, { Sid: 'shop', ...added, Resource: TopicArn }])
  assert.match(await sns.addPermission(asked).catch(String), 'already exists')
  assert.match(await sns.addPermission({ ...asked, Label: 'b', ActionName: ['Fly'] }).catch(String), 'out of service')
  await sns.removePermission({ TopicArn, Label: 'shop' })
  assert.equal(await statements(), before)
})

test('MaximumMessageSize raises and lowers the limit of messages and batches', async ({ use }) => {
  const at = await servedBy(use)
  const { sns } = at
  const TopicArn = await at.topic('large', { MaximumMessageSize: '1048576' })
  const set = (AttributeValue) =>
    sns.setTopicAttributes({ TopicArn, AttributeName: 'MaximumMessageSize', AttributeValue })
  await at.subscribe(TopicArn, 'jobs')
  await sns.publish({ TopicArn, Message: 'x'.repeat(500_000) })
  assert.is(JSON.parse((await at.bodies('jobs', 1))[0]).Message.length, 500_000)
  assert.match(
    await sns.subscribe({ TopicArn, Protocol: 'http', Endpoint: 'http://127.0.0.1:1' }).catch(String),
    '256 KiB',
  )
  for (const wrong of ['1023', '1048577', 'large']) assert.match(await set(wrong).catch(String), 'InvalidParameter')
  await set('1024')
  assert.match(await sns.publish({ TopicArn, Message: 'x'.repeat(1_025) }).catch(String), 'too long')
  const PublishBatchRequestEntries = ['a', 'b'].map((Id) => ({ Id, Message: 'x'.repeat(600) }))
  assert.match(await sns.publishBatch({ TopicArn, PublishBatchRequestEntries }).catch(String), 'BatchRequestTooLong')
})

test.run()
