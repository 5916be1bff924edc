/** A peer with users, and the requests with which the tests of rights reach it. Every password is `secret`. */
import { SNS } from '@aws-sdk/client-sns'
import { SQS } from '@aws-sdk/client-sqs'
import { applyDefinitions, startGateway } from '../../../node/index.ts'
import { serve } from '../../../node/serve.ts'
import { peerOf } from '../../helper/mesh.ts'

export const everything = { configure: '.*', write: '.*', read: '.*' }

export async function ask(base, user, route, input = {}) {
  const [method, path] = route.split(' ')
  const query = method === 'GET' ? `?${new URLSearchParams(input)}` : ''
  const headers = { authorization: `Basic ${btoa(`${user}:secret`)}`, 'content-type': 'application/json' }
  const response = await fetch(`${base}${path}${query}`, {
    method,
    headers,
    body: query ? null : JSON.stringify(input),
  })
  return { status: response.status, text: await response.text() }
}

/** `rights` has the permissions of each user in the default namespace. */
export async function start(use, rights, definitions = {}, options = {}) {
  const peer = await peerOf(use, options)
  const users = Object.keys(rights).map((name) => ({ name, password: 'secret', sqs: true }))
  const permissions = Object.entries(rights).map(([user, each]) => ({ user, ...each }))
  await applyDefinitions({ peer, definitions: { ...definitions, users, permissions } })
  const gateway = use(await startGateway({ peer }))
  const base = `http://${gateway.address}`
  return {
    peer,
    gateway,
    base,
    post: (user, path, body) => ask(base, user, `POST /v1/${path}`, body),
    listen: async (protocol, more = {}) => use(await serve(peer, { protocol, listen: '127.0.0.1:0', ...more })),
  }
}

export function amazonOf(use, { endpoint }, accessKeyId) {
  const config = {
    endpoint,
    region: 'eu-west-1',
    maxAttempts: 1,
    credentials: { accessKeyId, secretAccessKey: 'secret' },
  }
  const clients = { sqs: new SQS(config), sns: new SNS(config) }
  for (const client of Object.values(clients)) use(() => client.destroy())
  return clients
}

export const arnOf = (name, service = 'sqs') => `arn:aws:${service}:eu-west-1:000000000000:${name}`
export const redriveTo = (name) => ({
  RedrivePolicy: JSON.stringify({ deadLetterTargetArn: arnOf(name), maxReceiveCount: 1 }),
})
/** Resolves with the name and the message of the error, or with `accepted`. */
export const outcomeOf = (request) =>
  request.then(
    () => 'accepted',
    ({ code, name, message }) => `${code ?? name}: ${message}`,
  )
export const queueNamesOf = async (peer) => (await peer.queues()).map(({ name }) => name)
