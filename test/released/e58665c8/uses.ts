/** Uses of what release e58665c8 added, after those of 56184942: definitions, SNS, queues on logs and pauses. */
import { clientsAt, raw } from '../../gateway/sns/clients.ts'
import { load, withEveryProtocol } from '../56184942/uses.ts'

const definitions = {
  queues: [{ name: 'parcels', maxReceives: 3, deadLetterQueue: 'returns' }, { name: 'returns' }],
  exchanges: [{ name: 'depot', type: 'topic' }],
  bindings: [{ source: 'depot', queue: 'parcels', route: 'parcel.#' }],
}

async function take(queue) {
  const [job] = await queue.receive({ max: 1, waitMs: 30_000 })
  await job.ack()
  return job.value
}

const publish = async (amazon, size, state) =>
  amazon.sns.publish({ TopicArn: await amazon.topic('sales'), Message: JSON.stringify({ size, state }) })

const steps = {
  async write({ api, peer, client, amazon }) {
    await api.applyDefinitions({ peer, definitions })
    const filter = { FilterPolicyScope: 'MessageBody', FilterPolicy: '{"size":["large"]}' }
    await amazon.subscribe(await amazon.topic('sales'), 'large', { ...raw, ...filter })
    await publish(amazon, 'large', 'open')
    const ledger = client.queue('ledger', { engine: 'log' })
    for (const value of ['done', 'open']) await ledger.send(value)
    await take(ledger)
    await client.queue('returns').configure({ paused: true, backoffMs: 500 })
    return {}
  },
  async read({ api, peer, client, amazon }) {
    for (const size of ['small', 'large']) await publish(amazon, size, 'new')
    await (await client.exchange('depot')).publish('routed', { route: 'parcel.eu' })
    const { queues } = await api.definitionsOf(peer)
    const defined = (queue) => queues.find(({ name }) => name === queue)
    return {
      sns: (await amazon.bodies('large', 2)).sort().map((body) => JSON.parse(body)),
      definitions: [defined('parcels').maxReceives, await take(client.queue('parcels'))],
      ledger: await take(client.queue('ledger')),
      rules: [defined('returns').paused, defined('returns').backoffMs],
    }
  },
}

/** Takes one step with every feature, and returns a line for each. `client` makes the calls of the JavaScript API. */
export async function withEveryFeature(step: 'write' | 'read', checkout, peer, client = peer): Promise<string[]> {
  const lines = await withEveryProtocol(step, checkout, peer, client)
  await using ends = new AsyncDisposableStack()
  const server = ends.use(
    await (await load(checkout, 'sqs')).serveSqs({ peer, listen: '127.0.0.1:0', anonymous: true }),
  )
  const amazon = clientsAt((end) => ends.defer(end), server.endpoint)
  const found = await steps[step]({ api: await load(checkout, 'index'), peer, client, amazon })
  return [...lines, ...Object.entries(found).map(([name, value]) => `${name} ${JSON.stringify(value)}`)]
}
