/** What is no option is refused in the same way by a peer of this process and by one that runs elsewhere. */
import * as assert from 'uvu/assert'
import type { Peer } from '../../node/base/types.ts'
import { shown } from '../../node/base/wire/given.ts'
import { connectPeer, startGateway } from '../../node/index.ts'
import { peerOf } from '../helper/mesh.ts'
import { suite } from '../helper/suite.ts'

const test = suite('gateway')

type Act = (peer: Peer, given: never) => unknown
const empty = [new Map([['a', 'b']]), new Headers({ a: 'b' }), null, new Set(['a']), 7n, 'text']
/** Takes an object: what looks like an empty one is none. */
const objects: Record<string, Act> = {
  'options of a topic': (peer, given) => peer.topic('a', given),
  'options of publish': (peer, given) => peer.topic('a').publish(1, given),
  'headers of publish': (peer, given) => peer.topic('a').publish(1, { headers: given }),
  'options of publishMany': (peer, given) => peer.topic('a').publishMany([], given),
  'headers of publishMany': (peer, given) => peer.topic('a').publishMany([{ value: 1, headers: given }]),
  'options of subscribe': (peer, given) => peer.topic('a').subscribe(given),
  'options of a group': (peer, given) => peer.topic('a').group('g', given),
  'options of respond': (peer, given) => peer.topic('a').respond(() => 1, given),
  'options of a queue': (peer, given) => peer.queue('q', given),
  'options of send': (peer, given) => peer.queue('q').send(1, given),
  'headers of send': (peer, given) => peer.queue('q').send(1, { headers: given }),
  'options of receive': (peer, given) => peer.queue('q').receive(given),
  'options of browse': (peer, given) => peer.queue('q').browse(given),
  'options of redrive': (peer, given) => peer.queue('q').redrive(given),
  'options of request': (peer, given) => peer.request('a', 1, given),
  'headers of request': (peer, given) => peer.request('a', 1, { headers: given }),
}
/** Takes one value: these are none. */
const values: Record<string, [Act, unknown[]]> = {
  'a topic name': [(peer, given) => peer.topic(given), [null, 7n, new Map()]],
  key: [(peer, key) => peer.topic('a').publish(1, { key }), [null, 7n, 7, new Map()]],
  confirm: [(peer, confirm) => peer.topic('a').publish(1, { confirm }), [7n, null, -1, '1']],
  timeoutMs: [(peer, timeoutMs) => peer.topic('a').publish(1, { timeoutMs }), [0, Number.NaN, 'x']],
  from: [(peer, from) => peer.topic('a').subscribe({ from }), [7n, 'now', -1, new Date(Number.NaN), new Map()]],
  'name of a subscription': [(peer, name) => peer.topic('a').subscribe({ name }), [7n, null, '', 'a b', new Map()]],
  signal: [(peer, signal) => peer.topic('a').subscribe({ signal }), [7n, null, {}]],
  values: [(peer, given) => peer.topic('a').publishMany(given), [null, 7n, { value: 1 }]],
  handler: [(peer, handler) => peer.topic('a').respond(handler), [null, 7n, {}]],
  'concurrency of respond': [(peer, n) => peer.topic('a').respond(() => 1, { concurrency: n }), [0, 7n, null, 1_001]],
  'name of a group': [(peer, name) => peer.topic('a').group(name), [null, 7n, '', new Map()]],
  'leaseMs of a group': [(peer, leaseMs) => peer.topic('a').group('g', { leaseMs }), [null, 0, 7n]],
  'concurrency of consume': [
    (peer, concurrency) => peer.topic('a').group('g').consume({ concurrency }),
    [0, 7n, null, 1_001],
  ],
  'options of consume': [(peer, given) => peer.topic('a').group('g').consume(given), [null, new Map(), 7n]],
  seek: [(peer, to) => peer.topic('a').group('g').seek(to), [null, 'now', new Date(Number.NaN), new Map(), 7n]],
  'visibilityMs of a queue': [(peer, visibilityMs) => peer.queue('q', { visibilityMs }), ['1', 0, 7n]],
  'delayMs of send': [(peer, delayMs) => peer.queue('q').send(1, { delayMs }), [null, -1, 7n]],
  'max of receive': [(peer, max) => peer.queue('q').receive({ max }), [null, 0, 7n]],
  'max of browse': [(peer, max) => peer.queue('q').browse({ max }), [null, 7n, -1]],
  'max of redrive': [(peer, max) => peer.queue('q').redrive({ max }), [null, 7n, -1]],
  'extend of a receipt': [(peer, ms) => peer.queue('q').byReceipt('x').extend(ms), [null, 7n, -1]],
  'a receipt': [(peer, receipt) => peer.queue('q').byReceipt(receipt).ack(), [null, 7n, new Map()]],
  'topic of groups': [(peer, topic) => peer.groups(topic), [null, 7n, new Map()]],
  'timeoutMs of mesh': [(peer, timeoutMs) => peer.mesh({ timeoutMs }), [null, 7n, -1]],
  'options of mesh': [(peer, given) => peer.mesh(given), [null, new Map()]],
  'id of why': [(peer, id) => peer.why(id), [null, 7n, new Map()]],
}

/** How it ends: thrown at once, rejected or fine, with the code and the option. */
async function outcomeOf(act: Act, peer: Peer, given: unknown): Promise<string> {
  const told = (error: unknown) => {
    const { code = `${error}`, data } = error as { code?: string; data?: { option?: string } }
    return `${code} ${data?.option ?? ''}`
  }
  try {
    const result = act(peer, given as never)
    const ends = result as { ready?: Promise<unknown>; ended?: Promise<unknown>; next?(): Promise<unknown> }
    const wait = new Promise((resolve) => setTimeout(resolve, 300, undefined))
    const first = ends.ready ?? ends.ended ?? (result instanceof Promise ? result : ends.next?.())
    return await Promise.race([first, wait]).then(
      () => 'fine',
      (error) => `rejects ${told(error)}`,
    )
  } catch (error) {
    return `throws ${told(error)}`
  }
}

test(
  'what is no option is refused by name, here and through the local API',
  async ({ use }) => {
    const local = await peerOf(use)
    const gateway = use(await startGateway({ peer: local }))
    const remote = use(await connectPeer({ api: gateway.address, token: gateway.token }))
    const cases = [
      ...Object.entries(objects).flatMap(([name, act]) => empty.map((given) => ({ name, act, given }))),
      ...Object.entries(values).flatMap(([name, [act, all]]) => all.map((given) => ({ name, act, given }))),
    ]
    const differing: string[] = []
    for (const { name, act, given } of cases) {
      const [here, there] = [await outcomeOf(act, local, given), await outcomeOf(act, remote, given)]
      const isSame = here === there || !here.includes('Invalid')
      if (!isSame || !there.includes('Invalid')) differing.push(`${name} ${shown(given)}: ${here}, remote ${there}`)
    }
    assert.equal(differing, [])
  },
  { deadlineMs: 120_000 },
)

test.run()
