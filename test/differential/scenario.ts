/**
 * Draws the scenarios of the differential test. A scenario only asks for what RabbitMQ promises, so that every run of
 * it has the same outcome:
 *
 * - In an `ordered` scenario one channel publishes, and each queue has one receiving connection. The test compares
 *   which messages are delivered.
 * - In the other scenarios each step goes through a random node. The test compares how many messages are delivered,
 *   and at the end, which messages each queue has had.
 */
import { Rng } from '../../sim/world/random.ts'

export const nodes = 3
const routingKeys = ['a', 'b', 'a.b', 'a.b.c', '']
const patterns = ['a', 'b', 'a.*', '*.b', '#', 'a.#', '#.c']
const headerSets = [{}, { kind: 'x' }, { kind: 'x', size: 1 }, { size: 1 }, { size: '1' }, { kind: 'y', on: true }]
const sizes = [10, 10, 100, 100, 1_000, 1_000, 65_536, 200_000, 1_048_576]
const bytesInStepMax = 8 * 2 ** 20

export function drawScenario(seed: number) {
  const rng = new Rng(`differential ${seed}`)
  const isOrdered = rng.chance(0.4)
  const exchanges = Array.from({ length: rng.int(1, 3) }, (_, i) => ({
    name: `x${i}`,
    type: rng.pick(['direct', 'topic', 'fanout', 'headers']),
    alternate: i > 0 && rng.chance(0.3) ? 'x0' : undefined,
  }))
  const queues = Array.from({ length: rng.int(1, 3) }, (_, i) => drawQueue(rng, `q${i}`, isOrdered))
  const dead = { name: 'dead', durable: rng.chance(0.7), args: {}, receiver: anyNode(rng) }
  const scenario = { seed, isOrdered, publisher: anyNode(rng), exchanges, queues: [...queues, dead] }
  const draws = stepDraws(rng, scenario, queues)
  const steps = [
    ...[...exchanges, { name: 'dlx', type: 'fanout' }].map((each) => ({ op: 'exchange', node: anyNode(rng), ...each })),
    ...[dead, ...queues].map(draws.declare),
    { op: 'bind', node: anyNode(rng), queue: 'dead', exchange: 'dlx', key: '', args: {} },
    ...queues.map(draws.bind),
    draws.publish(),
  ]
  const ops = Object.entries(weights).flatMap(([op, weight]) => Array(weight).fill(op))
  for (let left = rng.int(8, 20); left > 0; left--) steps.push(draws[rng.pick(ops)](rng.pick(queues)))
  // Without its connections, no client holds a message.
  for (let node = 0; node < nodes; node++) steps.push({ op: 'disconnect', node, isOrderly: true })
  for (const queue of scenario.queues) steps.push({ op: 'drain', node: draws.receiverOf(queue), queue: queue.name })
  return { ...scenario, steps }
}

const weights = {
  publish: 9,
  consume: 5,
  get: 4,
  settle: 7,
  cancel: 2,
  disconnect: 2,
  transaction: 2,
  declare: 2,
  bind: 2,
  unbind: 1,
  link: 1,
  purge: 1,
  delete: 1,
}

const anyNode = (rng: Rng) => rng.int(0, nodes - 1)

/** `isLimited`: a rule drops messages, so the outcome depends on how fast several consumers take them. */
function drawQueue(rng: Rng, name: string, isOrdered: boolean) {
  const kind = rng.pick(['durable', 'durable', 'durable', 'durable', 'temporary', 'temporary', 'exclusive'])
  const overflow = () => ({
    'x-overflow': rng.pick(['drop-head', 'drop-head', 'reject-publish', 'reject-publish-dlx']),
  })
  const rules = {
    none: () => ({}),
    length: () => ({ 'x-max-length': rng.pick([0, 1, 5, 50, 500]), ...overflow() }),
    bytes: () => (isOrdered ? { 'x-max-length-bytes': rng.pick([1_000, 100_000, 3_000_000]), ...overflow() } : {}),
    ttl: () => ({ 'x-message-ttl': rng.pick([0, 100, 3_600_000]) }),
    priority: () => ({ 'x-max-priority': rng.pick([3, 9, 20]) }),
    single: () => ({ 'x-single-active-consumer': true }),
    quorum: () => (kind === 'durable' && !isOrdered ? { 'x-queue-type': 'quorum' } : {}),
  }
  const rule = rng.pick(['none', 'none', 'none', ...Object.keys(rules)])
  const deadLetters = rng.pick([
    {},
    { 'x-dead-letter-exchange': 'dlx' },
    { 'x-dead-letter-exchange': '', 'x-dead-letter-routing-key': 'dead' },
  ])
  const args = { ...rules[rule](), ...deadLetters }
  return {
    name,
    durable: kind === 'durable',
    exclusive: kind === 'exclusive',
    autoDelete: rule !== 'quorum' && rng.chance(0.1),
    args,
    isLimited: 'x-overflow' in args || args['x-message-ttl'] < 1_000,
    receiver: anyNode(rng),
  }
}

function stepDraws(rng: Rng, { isOrdered, publisher, exchanges }, queues) {
  const receiverOf = (queue) => (isOrdered || queue.exclusive ? queue.receiver : anyNode(rng))
  const on = (op, queue) => ({
    op,
    node: queue.exclusive && rng.chance(0.8) ? queue.receiver : anyNode(rng),
    queue: queue.name,
  })
  const receiving = (op, queue) => ({ op, node: receiverOf(queue), queue: queue.name })
  const bindings = []
  const drawBinding = () => {
    const { name: exchange, type } = rng.pick(exchanges)
    const args = type === 'headers' ? { 'x-match': rng.pick(['all', 'any']), ...rng.pick(headerSets) } : {}
    return { exchange, key: rng.pick(type === 'topic' ? patterns : routingKeys), args }
  }
  const drawMessages = (countMax = 10_000) => {
    const size = rng.pick(sizes)
    const count = rng.chance(0.03) ? rng.pick([3_000, 10_000]) : rng.pick([1, 1, 2, 5, 20, 100, 400])
    const isDirect = rng.chance(0.55)
    return {
      exchange: isDirect ? '' : rng.pick(exchanges).name,
      key: isDirect ? rng.pick(queues).name : rng.pick(routingKeys),
      count: Math.min(count, countMax, Math.floor(bytesInStepMax / size)),
      size,
      properties: drawProperties(rng),
    }
  }
  return {
    receiverOf,
    declare: (queue) => ({ ...on('declare', queue), ...(queue.exclusive && { node: queue.receiver }) }),
    bind: (queue) => {
      bindings.push({ ...on('bind', queue), ...drawBinding() })
      return bindings.at(-1)
    },
    unbind: () => ({ ...rng.pick(bindings), op: 'unbind', node: anyNode(rng) }),
    link: () => ({ op: 'link', node: anyNode(rng), to: rng.pick(exchanges).name, ...drawBinding() }),
    publish: () => ({
      op: 'publish',
      node: isOrdered ? publisher : anyNode(rng),
      ...drawMessages(),
      mandatory: rng.chance(0.4),
    }),
    consume: (queue) => ({
      ...receiving('consume', queue),
      prefetch: rng.pick(queue.isLimited || isQuorum(queue) ? [1, 3, 50] : [0, 1, 3, 50, 1_000]),
      noAck: !queue.isLimited && rng.chance(0.15),
      exclusive: !isQuorum(queue) && rng.chance(0.1),
    }),
    get: (queue) => ({ ...receiving('get', queue), count: rng.pick([1, 1, 3, 10]), noAck: rng.chance(0.3) }),
    settle: (queue) => ({
      op: 'settle',
      queue: queue.name,
      how: rng.pick(['ack', 'ack', 'requeue', 'reject']),
      count: rng.pick([1, 2, 10, 10_000]),
    }),
    cancel: (queue) => ({ op: 'cancel', queue: queue.name, closesChannel: rng.chance(0.4) }),
    disconnect: () => ({ op: 'disconnect', node: anyNode(rng), isOrderly: rng.chance(0.3) }),
    transaction: (queue) => ({
      ...receiving('transaction', queue),
      // A second publishing channel would leave the order open.
      ...drawMessages(isOrdered || queues.some(({ isLimited }) => isLimited) ? 0 : 20),
      isCommitted: rng.chance(0.6),
    }),
    purge: (queue) => on('purge', queue),
    delete: (queue) => ({
      ...on('delete', queue),
      ifUnused: !isQuorum(queue) && rng.chance(0.3),
      ifEmpty: !isQuorum(queue) && rng.chance(0.3),
    }),
  }
}

const isQuorum = ({ args }) => args['x-queue-type'] === 'quorum'

function drawProperties(rng: Rng) {
  const extras = [{}, {}, { list: [1, 'two', { three: 3.5 }] }, { type: 'ünïcödé ✓' }, { CC: ['a', 'b'] }]
  return {
    deliveryMode: rng.pick([1, 2, 2]),
    headers: { ...rng.pick(headerSets), ...rng.pick(extras) },
    ...(rng.chance(0.5) && { priority: rng.pick([0, 1, 5, 15, 255]) }),
    ...(rng.chance(0.3) && { contentType: 'application/json', correlationId: 'c-1', replyTo: 'somewhere' }),
    ...(rng.chance(0.2) && { timestamp: 1_700_000_000, type: 'order', appId: 'shop', messageId: 'm-1' }),
  }
}
