/**
 * Clients that keep changing a binding, an SNS subscription and a permission, each time through another peer. After
 * each change, they send through all peers. As a program, this file takes the peers' URLs as JSON, and prints its events.
 */
import { readFileSync } from 'node:fs'
import { request } from 'node:https'
import { setTimeout as sleep } from 'node:timers/promises'
import { SNS } from '@aws-sdk/client-sns'
import { SQS } from '@aws-sdk/client-sqs'
import { connect } from 'amqplib'
import { limits } from '../../node/base/limits.ts'
import { certificates } from '../gateway/certificates.ts'

const [queue, exchange] = ['routed', 'routes']
/** The certificate of the tests does not name the hosts. */
const tls = { ca: readFileSync(certificates.old.cert), checkServerIdentity: () => undefined }
/** A client goes on without an answer after this time. Its request can still take effect. */
const patienceMs = 5_000
const print = (event) => process.stdout.write(`${JSON.stringify(event)}\n`)

async function withChannel(address, work) {
  const connection = await connect(address, { noDelay: true, ...tls })
  connection.on('error', () => undefined)
  try {
    return await work((await connection.createConfirmChannel()).on('error', () => undefined))
  } finally {
    connection.close().catch(() => undefined)
  }
}

function publish(address, key, id) {
  return withChannel(address, (channel) => {
    channel.publish(exchange, key, Buffer.from(id), { persistent: true })
    return channel.waitForConfirms()
  })
}

function awsAt({ sqs }) {
  const { username, password, origin } = new URL(sqs)
  const credentials = { accessKeyId: username, secretAccessKey: password }
  return { endpoint: origin, requestHandler: { httpsAgent: tls }, region: 'us-east-1', credentials, maxAttempts: 1 }
}

function put({ api }, path, body) {
  const options = { ...tls, method: 'PUT', headers: { 'content-type': 'application/json' } }
  return new Promise((resolve, reject) =>
    request(`${api}/api/${path}`, options, (response) => {
      const { statusCode } = response.resume()
      if (statusCode < 300) resolve(undefined)
      else reject(new Error(`PUT ${path} has the status ${statusCode}`))
    })
      .on('error', reject)
      .end(JSON.stringify(body)),
  )
}

/** Each returns a rule with the given name. Its messages must reach the queue while it is on, and only then. */
const rules = {
  binding: (name) => ({
    on: ({ amqp }) => withChannel(amqp, (channel) => channel.bindQueue(queue, exchange, name)),
    off: ({ amqp }) => withChannel(amqp, (channel) => channel.unbindQueue(queue, exchange, name)),
    send: ({ amqp }, id) => publish(amqp, name, id),
  }),
  subscription: (name) => {
    let TopicArn: string, SubscriptionArn: string
    return {
      async on({ sns, queueArn }) {
        TopicArn ??= (await sns.createTopic({ Name: name })).TopicArn
        const target = { Protocol: 'sqs', Endpoint: queueArn, Attributes: { RawMessageDelivery: 'true' } }
        SubscriptionArn = (await sns.subscribe({ TopicArn, ...target })).SubscriptionArn
      },
      off: ({ sns }) => sns.unsubscribe({ SubscriptionArn }),
      send: ({ sns }, id) => sns.publish({ TopicArn, Message: id }),
    }
  },
  permission: (name) => {
    const allow = (peer, write) => put(peer, `permissions/%2F/${name}`, { configure: '', write, read: '' })
    let user: Promise<unknown>
    return {
      async on(peer) {
        user ??= put(peer, `users/${name}`, { password: 'password', tags: '' })
        await user
        await allow(peer, '.*')
      },
      off: (peer) => allow(peer, ''),
      send: ({ amqp }, id) => publish(amqp.replace('shop:', `${name}:`), 'always', id),
    }
  },
}

/** Resolves with whether the request has succeeded in time. */
function succeeds(sent: Promise<unknown>): Promise<boolean> {
  return Promise.race([sent.then(() => true).catch(() => false), sleep(patienceMs, false)])
}

/** A change without an answer can take effect at any later time, so its rule is then given up. */
async function keepChanging(kind, peers) {
  let turn = 0
  const next = () => peers[turn++ % peers.length]
  for (;;) {
    const name = `${kind}-${turn}`
    const rule = rules[kind](name)
    const sendAll = (type) =>
      Promise.all(
        peers.map(async (peer, at) => {
          const id = `${name}/${turn}/${at}`
          if (type === 'forbidden') print({ type, kind, id })
          if ((await succeeds(rule.send(peer, id))) && type === 'wanted') print({ type, kind, id })
        }),
      )
    while (await succeeds(rule.on(next()))) {
      await sendAll('wanted')
      if (!(await succeeds(rule.off(next())))) break
      // G10 lets a peer use a removed rule for this long after its connections have broken.
      await sleep(limits.viewFreshMs)
      const sent = performance.now()
      await sendAll('forbidden')
      // A message without an answer could be routed after the next change.
      if (performance.now() - sent >= patienceMs) break
    }
    await sleep(200)
  }
}

async function keepReceiving({ amqp }) {
  for (; ; await sleep(200))
    await withChannel(amqp, async (channel) => {
      await channel.consume(queue, (message) => {
        print({ type: 'received', id: String(message.content) })
        channel.ack(message)
      })
      await new Promise((resolve) => channel.once('close', resolve))
    }).catch((error) => print({ type: 'failed', text: error.message }))
}

export class RoutingLedger {
  readonly #ids = { wanted: new Set<string>(), forbidden: new Set<string>(), received: new Set<string>() }
  readonly #counts = new Map<string, number>()

  readonly add = ({ type, kind, id }) => {
    this.#ids[type]?.add(id)
    if (kind !== undefined) this.#counts.set(`${type} ${kind}`, (this.#counts.get(`${type} ${kind}`) ?? 0) + 1)
  }

  /** Whether every kind of rule has been on and off. */
  get hasAllKinds(): boolean {
    return this.#counts.size === 2 * Object.keys(rules).length
  }

  /** Returns a function that lists which of the messages that are confirmed by now have not arrived. */
  missing(): () => string[] {
    const known = new Set(this.#ids.wanted)
    return () => [...known.difference(this.#ids.received)]
  }

  get forbidden(): string[] {
    return [...this.#ids.forbidden.intersection(this.#ids.received)]
  }

  toString(): string {
    return [...this.#counts].map(([what, count]) => `${count} ${what}`).join(', ')
  }
}

if (import.meta.main) {
  const places = JSON.parse(process.argv[2])
  await withChannel(places[0].amqp, async (channel) => {
    await channel.assertQueue(queue, { arguments: { 'x-queue-type': 'quorum' } })
    await channel.assertExchange(exchange, 'direct')
    await channel.bindQueue(queue, exchange, 'always')
  })
  const sqs = new SQS(awsAt(places[0]))
  const { QueueUrl } = await sqs.getQueueUrl({ QueueName: queue })
  const { Attributes } = await sqs.getQueueAttributes({ QueueUrl, AttributeNames: ['QueueArn'] })
  const peers = places.map((place) => ({ ...place, sns: new SNS(awsAt(place)), queueArn: Attributes.QueueArn }))
  await Promise.all([...peers.map(keepReceiving), ...Object.keys(rules).map((kind) => keepChanging(kind, peers))])
}
