/** `grapevine doctor` in set-ups that are broken on purpose: it names the cause, whatever it is. */
import * as assert from 'uvu/assert'
import { diagnose } from '../../cli/doctor/diagnose.ts'
import type { Facts, Finding } from '../../node/base/diagnosis/diagnosis.ts'
import { limits, type MeshPeer, type PeerId, type PeerStatus, type TopicName } from '../../node/index.ts'
import { type CommandResult, Neighbourhood, ok, type PeerProcess } from '../helper/process.ts'
import { suite } from '../helper/suite.ts'
import { until } from '../helper/until.ts'

const test = suite('cli')
const slow = { deadlineMs: 240_000 }

async function findings(result: Promise<CommandResult>): Promise<{ code: number | string; causes: string[] }> {
  const { code, stdout, stderr } = await result
  assert.is(stderr, '')
  return { code, causes: (JSON.parse(stdout.toString()) as Finding[]).map(({ cause }) => cause) }
}

test(
  'a doctor names what is wrong with a peer that does not run, hangs, or does not let it in',
  async (tools) => {
    const here = new Neighbourhood(tools)
    const examine = (...args: string[]) => findings(here.run(['doctor', '--json', ...args]))
    assert.equal(await examine(), { code: 1, causes: ['no-peer'] })

    const peer = await here.up('peer')
    const friend = await here.up('friend')
    await until(async () => (await peer.client.friends()).length === 1, 20_000)
    assert.equal(await examine('--data', peer.data), { code: 0, causes: ['one-disk'] })
    await here.up('third')
    await ok(peer.run(['wait', '--peers', '3']))
    assert.equal(await examine('--data', peer.data), { code: 0, causes: [] }, 'nothing is wrong')
    const { stdout } = await ok(peer.run(['doctor']))
    assert.is(stdout.toString(), 'Nothing is wrong.\n')
    const locked = here.start(['doctor', '--json', '--data', peer.data], undefined, {
      env: { GRAPEVINE_TOKEN: 'wrong' },
    })
    assert.equal(await findings(locked.ended), { code: 1, causes: ['wrong-token'] })

    process.kill(peer.pid, 'SIGSTOP')
    assert.equal(await examine('--data', peer.data), { code: 1, causes: ['peer-silent'] })
    process.kill(peer.pid, 'SIGCONT')
    await peer.kill()
    assert.equal(await examine('--data', peer.data), { code: 1, causes: ['peer-died'] })
    await friend.stop()
    assert.equal(await examine('--data', friend.data), { code: 1, causes: ['no-peer'] })
  },
  slow,
)

test(
  'a doctor names why a peer has no friends',
  async (tools) => {
    const here = new Neighbourhood(tools)
    const causesOf = (peer: PeerProcess) => findings(peer.run(['doctor', '--json']))
    const lonely = await here.up('lonely', ['--no-discovery'])
    assert.equal(await causesOf(lonely), { code: 0, causes: ['told-nobody'] })
    const alone = await here.up('alone')
    assert.equal(await causesOf(alone), { code: 0, causes: ['alone'] })
    const nowhere = await here.up('nowhere', ['--no-discovery', '--join', '/ip4/127.0.0.1/tcp/1'])
    await until(async () => (await causesOf(nowhere)).causes.includes('join-refused'), 20_000)
    await until(() => nowhere.errors().includes('not reached /ip4/127.0.0.1/tcp/1: '), 20_000)
    const other = await here.up('other', ['--no-discovery', '--mesh', 'another', '--join', lonely.addresses[0] ?? ''])
    await until(async () => (await causesOf(other)).causes.includes('other-mesh-secret'), 20_000)
    assert.is((await causesOf(other)).code, 1)
  },
  slow,
)

test(
  'a doctor names records that have one copy, work that nobody does, and dead letters',
  async (tools) => {
    const here = new Neighbourhood(tools)
    const peer = await here.up('peer', ['--keep', '0'])
    await here.up('friend', ['--keep', '0'])
    // A friend is linked before its card is here, and who has no card is not known to be able to keep anything.
    await until(async () => (await peer.client.mesh()).length === 2, 20_000)
    await peer.client.topic('orders').publish(1, { confirm: 0 })
    const causes = async () => (await findings(peer.run(['doctor', '--json']))).causes
    // Peers that do not answer within 2 s are not counted, as may happen while other tests run.
    await until(async () => (await causes()).includes('single-copy'), 30_000)

    const work = ['consume', 'orders', '--group', 'billing', '--from', 'earliest', '--count', '1']
    await ok(peer.run(work))
    await peer.client.topic('orders').publish(2, { confirm: 0 })
    await until(async () => (await causes()).includes('nobody-works'), 30_000)
    assert.match((await peer.run(['doctor'])).stdout.toString(), 'and 1 record is waiting.')

    await ok(peer.run(['queue', 'set', 'jobs', '--max-receives', '1']))
    await ok(peer.run(['queue', 'send', 'jobs', 'one']))
    const { stdout } = await ok(peer.run(['queue', 'receive', 'jobs', '--wait', '20s', '--json']))
    await ok(peer.run(['queue', 'ack', 'jobs', JSON.parse(stdout.toString()).receipt, '--nack']))
    // Who has been received too often is dead when it would be received again.
    assert.is((await peer.run(['queue', 'receive', 'jobs'])).stdout.toString(), '')
    await until(async () => (await causes()).includes('dead-letters'), 30_000)
  },
  slow,
)

test(
  'a doctor names a reader that gets nothing more since it acknowledges nothing, and what to do',
  async (tools) => {
    const here = new Neighbourhood(tools)
    const peer = await here.up('peer', ['--no-discovery'])
    const topic = peer.client.topic<string>('readings', { codec: 'text' })
    const count = limits.unackedMax + 5_000
    await topic.publishMany(Array.from({ length: count }, () => ({ value: 'x' })))
    let had = 0
    const reading = (async () => {
      for await (const batch of topic.subscribe({ name: 'alarms', from: 'earliest' }).batches()) had += batch.length
    })().catch(() => undefined)
    const found = async () => (await peer.run(['doctor'])).stdout.toString()
    await until(async () => (await found()).includes('Subscription alarms on readings gets nothing more'), 30_000)
    assert.match(await found(), '\n       Acknowledge every record')
    assert.ok(had >= limits.unackedMax && had < count, `${had}`)
    await peer.stop()
    await reading
  },
  slow,
)

const status: PeerStatus = {
  id: '12D3KooWa' as PeerId,
  version: '1.0.0',
  addresses: ['/ip4/127.0.0.1/tcp/1'],
  data: '/data',
  mesh: 'secret',
  since: 0,
  state: 'open',
  settings: { keep: 3, role: 'peer', discover: true, confirmTimeoutMs: 1, syncEveryMs: 0, retention: {} },
  joins: [],
  troubles: [],
  peersKnown: 1,
  friends: 1,
  topics: 0,
  bytes: { sent: 0, received: 0, stored: 0 },
}

const other = (id: string, more: Partial<MeshPeer> = {}): MeshPeer => ({
  id: id as PeerId,
  version: '1.0.0',
  role: 'peer',
  addresses: [],
  since: 0,
  time: 1_000_000,
  friends: [],
  topics: [],
  topicCount: 0,
  bytes: { sent: 0, received: 0, stored: 0 },
  ...more,
})

test('a doctor names what cannot be prepared on any machine', () => {
  const causes = (facts: Partial<Facts>) =>
    diagnose({ place: { kind: 'answers' }, status, mesh: [], at: 1_000_000, ...facts }).map(({ cause }) => cause)
  const feed = 'f'.repeat(32) as never
  const topic = 'orders' as TopicName
  assert.equal(causes({}), [])
  const full = diagnose({ place: { kind: 'answers' }, status: { ...status, state: 'full' }, mesh: [], at: 1_000_000 })
  assert.equal(
    full.map(({ cause }) => cause),
    ['disk-full'],
  )
  assert.match(full[0]?.advice ?? '', /--max-age or --max-bytes/)
  const voters = ['a', 'b', 'c'].map((id) => ({ peer: id as PeerId, isThere: id === 'a' }))
  const partition = { partition: 0, leader: undefined, term: 1, copies: [], end: 1 }
  const log = { name: 'accounts', partitions: 1, replicas: 3 as const, isReadOnly: false, groups: [] }
  const waiting = diagnose({ place: { kind: 'answers' }, logs: [{ ...log, state: [{ ...partition, voters }] }], at: 0 })
  assert.match(
    waiting.find(({ cause }) => cause === 'log-waits')?.says ?? '',
    /Log accounts has no quorum.*voters: b, c/,
  )
  assert.equal(causes({ logs: [{ ...log, state: [{ ...partition, voters: voters.slice(0, 1) }] }] }), [])
  assert.equal(causes({ status: { ...status, state: 'failing' } }), ['disk-failing'])
  assert.equal(causes({ status: { ...status, state: 'draining' } }), ['draining'])
  const lost = { type: 'damage-lost' as const, topic, file: 'a', bytes: 1, time: 1 }
  assert.equal(causes({ status: { ...status, troubles: [lost] } }), ['damage-lost'])
  const fork = { type: 'fork' as const, topic, feed, publisher: status.id, seq: 3, time: 1 }
  assert.equal(causes({ status: { ...status, troubles: [fork] } }), ['fork'])
  const servers = [status.id, 'b', 'c'].map((id) => ({ id, state: 'running', isInMemory: false })) as never[]
  assert.equal(causes({ status, members: servers }), [])
  assert.equal(causes({ status: { ...status, sharesDiskWith: 'b' as never }, members: servers }), ['one-disk'])
  assert.equal(causes({ status: { ...status, waiting: 'Start b.' }, members: servers }), ['waiting'])
  const shared = { type: 'identity-shared' as const, time: 1 }
  assert.equal(causes({ status: { ...status, troubles: [shared] } }), ['identity-shared'])
  const copied = {
    type: 'damage-found' as const,
    topic,
    file: 'a',
    position: 0,
    bytes: 0,
    kind: 'misplaced' as const,
    time: 1,
  }
  assert.equal(causes({ status: { ...status, troubles: [copied] } }), ['folder-misplaced'])
  const renamed = { type: 'identity-new' as const, time: 1 }
  assert.equal(causes({ status: { ...status, troubles: [renamed] } }), ['identity-new'])
  const crowded = { type: 'topic-full' as const, topic, time: 1 }
  assert.equal(causes({ status: { ...status, troubles: [crowded] } }), ['topic-full'])
  const expired = { type: 'file-refused' as const, reason: 'no certificate', time: 1 }
  assert.equal(causes({ status: { ...status, troubles: [expired] } }), ['file-refused'])
  const atLimit = (limit: string) =>
    diagnose({
      place: { kind: 'answers' },
      status: {
        ...status,
        troubles: [{ type: 'limit-reached', limit, reason: 'It stopped. Do this. And that.', time: 1 }],
      },
      at: 1_000_000,
    })
  assert.equal(atLimit('unackedMax'), [
    { severity: 'wrong', cause: 'limit-reached', says: 'It stopped.', advice: 'Do this. And that.' },
  ])
  assert.is(atLimit('memoryShareMax')[0]?.severity, 'risk')
  assert.equal(causes({ mesh: [other('b'), other('c', { time: 1_060_000 }), other('d')] }), ['clock-wrong'])
  assert.equal(causes({ mesh: [other('b', { time: 1_060_000 }), other('c', { time: 1_060_000 })] }), ['clock-wrong'])
  assert.equal(causes({ mesh: [other('b'), other('c', { version: '2.0.0' })] }), ['versions-differ'])
  const joins = [{ address: '/ip4/10.0.0.9/tcp/4001', state: 'failing' as const, failure: 'The operation timed out' }]
  for (const [friends, severity] of [
    [0, 'wrong'],
    [1, 'risk'],
  ] as const) {
    const found = diagnose({ place: { kind: 'answers' }, status: { ...status, friends, joins }, at: 1_000_000 })
    assert.equal(
      found.map((each) => `${each.severity} ${each.cause}`),
      [`${severity} join-unreachable`],
    )
    assert.match(found[0]?.advice ?? '', 'out of --join')
  }
  const refusals = (reason: string, time = 999_000) =>
    diagnose({
      place: { kind: 'answers' },
      status: { ...status, troubles: [{ type: 'refused', address: '/ip4/10.0.0.9/tcp/4001', reason, time }] },
      at: 1_000_000,
    }).map(({ severity, cause }) => `${severity} ${cause}`)
  assert.equal(refusals('does not share our cluster secret, or is not a Grapevine peer'), ['wrong other-mesh-secret'])
  assert.equal(refusals('broke off the handshake: it probably has another secret'), ['risk handshake-broke-off'])
  assert.equal(refusals('does not share our cluster secret, or is not a Grapevine peer', 900_000), [])
  assert.equal(refusals('broke off the handshake: it probably has another secret', 900_000), [])
  assert.equal(refusals('is another peer than the address names: take a new invite'), [])
  const listening = '/ip4/10.0.0.9/tcp/4001'
  const returned = { ...status, joins: [{ address: listening, state: 'failing', failure: 'ECONNREFUSED' }] }
  const mesh = [
    { ...status, friends: [{ id: 'other' }] },
    { ...status, id: 'other', addresses: [`${listening}/p2p/other`], friends: [] },
  ]
  assert.ok(causes({ status: returned }).includes('join-refused'))
  assert.not.ok(causes({ status: returned, mesh }).includes('join-refused'))
  const trying = [{ address: '/ip4/10.0.0.9/tcp/4001', state: 'trying' as const }]
  assert.equal(causes({ status: { ...status, friends: 0, joins: trying } }), ['alone', 'loopback-only'])
})

test.run()
