/** `grapevine NOUN VERB` on a cluster of three peers: an object is created on one, shown on the next, deleted on the third. */
import * as assert from 'uvu/assert'
import { Neighbourhood, ok, type PeerProcess } from '../helper/process.ts'
import { shares, suite } from '../helper/suite.ts'
import { until } from '../helper/until.ts'

const test = suite('cli grammar')

interface Case {
  noun: string
  /** The arguments that name the object. The last one is its name. */
  names: string
  create: string
  set?: string
  /** Text that the JSON of `show` contains after `create` and `set`. */
  shows: string[]
  /** The exit code of `delete` for an object that does not exist. Released versions set it for logs and exchanges. */
  missing?: number
}

const cases: Case[] = [
  { noun: 'topic', names: 'news', create: '--keep 3', set: '--max-age 1d', shows: ['"keep":3', '"maxAgeMs":86400000'] },
  {
    noun: 'queue',
    names: 'jobs',
    create: '--fifo',
    set: '--message-ttl 1h',
    shows: ['key-shared', '"expiresMs":3600000'],
  },
  {
    noun: 'log',
    names: 'ledger',
    create: '--partitions 2',
    set: '--max-records 9',
    shows: ['"partitions":2', '"maxRecords":9'],
    missing: 1,
  },
  {
    noun: 'exchange',
    names: 'orders',
    create: '--type topic',
    set: '--alternate lost',
    shows: ['"type":"topic"', '"alternate":"lost"'],
    missing: 1,
  },
  {
    noun: 'group',
    names: 'flights billing',
    create: '--type failover',
    set: '--max-receives 7',
    shows: ['"kind":"topic"', '"type":"failover"', '"maxReceives":7'],
  },
  { noun: 'group', names: 'accounts audit', create: '--from earliest', shows: ['"kind":"log"', '"lag":1}'] },
  { noun: 'user', names: 'ann', create: '--no-password', set: '--administrator', shows: ['"administrator":true'] },
  {
    noun: 'namespace',
    names: 'shop',
    create: '--max-queues 5',
    set: '--max-connections 6',
    shows: ['"maxQueues":5', '"maxConnections":6'],
  },
]

const run = (peer: PeerProcess, line: string) => peer.run([...line.split(' '), '--json'])
const json = async (peer: PeerProcess, line: string) => JSON.parse((await ok(run(peer, line))).stdout.toString())
const listed = async (peer: PeerProcess, noun: string): Promise<string[]> =>
  (await json(peer, `${noun} list`)).map(({ name }: { name: string }) => name)

async function check([first, second, third]: PeerProcess[], each: Case): Promise<void> {
  const { noun, names, create, set, shows, missing = 2 } = each
  const name = names.split(' ').at(-1)
  await json(first, `${noun} create ${names} ${create}`)
  if (set !== undefined) await json(second, `${noun} set ${names} ${set}`)
  const hasSettings = async () => {
    const shown = await json(third, `${noun} show ${names}`)
    assert.is(shown.name, name)
    return shows.every((text) => JSON.stringify(shown).includes(text))
  }
  await until(hasSettings, 20_000, `${noun} show ${names} has ${shows}`)
  assert.ok((await listed(third, noun)).includes(name), `${noun} list has ${name}`)
  assert.is((await json(third, `${noun} delete ${names}${noun === 'user' ? '' : ' --yes'}`)).deleted, name)
  await until(async () => !(await listed(first, noun)).includes(name), 20_000, `${noun} ${names} is deleted`)
  const [shown, deleted] = await Promise.all(['show', 'delete'].map((verb) => run(first, `${noun} ${verb} ${names}`)))
  assert.equal([shown.code > 0, deleted.code], [true, missing], `${noun} ${names}: ${shown.stderr}${deleted.stderr}`)
  for (const { stderr } of [shown, deleted]) assert.match(JSON.parse(stderr).error.message, `there is no ${noun}`)
  assert.not((await listed(first, noun)).includes(name), `asking for ${noun} ${names} has created it again`)
}

for (const [part, share] of shares(test, cases, 3))
  part(
    `${share.map(({ noun }) => noun).join(', ')} and peer answer list, show, create and delete with --json, through any peer`,
    async (tools) => {
      const here = new Neighbourhood(tools)
      const first = await here.up('one', ['--no-discovery', '--name', 'one'])
      const second = await here.up('two', ['--no-discovery', '--name', 'two', '--join', first.addresses[0]])
      // The third peer is started with the command that `peer create` prints.
      const { command } = await json(first, 'peer create three')
      const [, invite, name] =
        /^GRAPEVINE_JOIN='?([^\s']+)'? grapevine up --name (\S+) --data three$/.exec(command) ?? []
      const third = await here.up('three', ['--no-discovery', '--name', name], { env: { GRAPEVINE_JOIN: invite } })
      const peers = [first, second, third]
      for (const peer of peers)
        await until(async () => (await peer.client.peers()).length === 3, 30_000, 'three members')
      await first.client.log('accounts').create()
      await first.client.log('accounts').append(1)

      for (const [at, each] of share.entries()) await check([...peers.slice(at % 3), ...peers.slice(0, at % 3)], each)

      assert.equal((await listed(second, 'peer')).sort(), ['one', 'three', 'two'])
      const shown = await json(second, 'peer show three')
      assert.equal([shown.id, shown.state, shown.addresses], [third.id, 'running', third.addresses])
      assert.equal(await json(first, 'peer delete three'), { deleted: third.id })
      for (const verb of ['show', 'delete']) assert.is((await run(first, `peer ${verb} three`)).code, 2)
      assert.equal((await listed(first, 'peer')).sort(), ['one', 'two'])
    },
    { deadlineMs: 600_000 },
  )

test.run()
