/** The details of the verbs: what `create` and `show` must not change, `queue consume`, `queue purge` and `pub`. */
import { spawn } from 'node:child_process'
import { existsSync } from 'node:fs'
import { text } from 'node:stream/consumers'
import * as assert from 'uvu/assert'
import { linesOf, main, Neighbourhood, ok } from '../helper/process.ts'
import { createQueue } from '../helper/queue.ts'
import { suite, type TestTools } from '../helper/suite.ts'
import { until } from '../helper/until.ts'

const test = suite('cli verbs')
const slow = { deadlineMs: 240_000 }

async function setUp(tools: TestTools) {
  const here = new Neighbourhood(tools)
  const peer = await here.up('only', ['--no-discovery'])
  const run = (line: string, ...more: string[]) => peer.run([...line.split(' '), ...more])
  const printed = async (line: string, ...more: string[]) => (await ok(run(line, ...more))).stdout.toString()
  const refused = async (line: string, says: RegExp) => {
    const { code, stderr } = await run(line)
    assert.is(code, 2, `${line}: ${stderr}`)
    assert.match(stderr, says)
  }
  return { here, peer, client: peer.client, run, printed, refused }
}

test(
  'create can be repeated, and never changes an object that exists',
  async (tools) => {
    const { client, run, printed, refused } = await setUp(tools)
    for (const [object, option] of [
      ['topic create news', '--max-records'],
      ['queue create jobs', '--max-receives'],
      ['group create news mail', '--max-receives'],
      ['namespace create shop', '--max-queues'],
    ]) {
      assert.match((await ok(run(`${object} ${option} 3`))).stderr, /^created /)
      await refused(`${object} ${option} 4`, /already exists with other settings \(max\w+ is 3\)/)
      assert.match((await ok(run(`${object} ${option} 3`))).stderr, /already exists\n/)
    }
    await refused('queue show news', /there is no queue news/)
    await refused('queue delete news --yes', /there is no queue news/)
    assert.equal(
      (await client.queues()).map(({ name }) => name),
      ['jobs'],
    )
    await ok(run('queue set jobs --max-bytes 0'))
    await client.exchange('orders', { type: 'topic' })
    await client.queue('jobs').bind('orders', { route: 'eu.*' })
    assert.match(await printed('queue show jobs'), /^max receives +3\n.*^bound to orders +eu\.\*$/ms)
  },
  slow,
)

test(
  'a group on a log is created without using up a delivery',
  async (tools) => {
    const { here, peer, client, run, printed, refused } = await setUp(tools)
    const log = client.namespace('shop').log('accounts')
    await log.create()
    await log.append(1)
    const inShop = '--namespace shop'
    await refused(`group create accounts audit --max-receives 2 ${inShop}`, /no shared settings/)
    await ok(run(`group create accounts audit --from earliest ${inShop}`))
    assert.match(await printed(`group list ${inShop}`), /^accounts +audit +log +0 +0\/1 +1 /m)
    assert.match(await printed(`log show accounts ${inShop}`), /^groups +audit$/m)
    const record = JSON.parse(await printed(`log consume accounts audit --count 1 --json ${inShop}`))
    assert.equal([record.offset, record.attempt], [0, 1])

    await ok(run(`group create accounts audit --kind topic ${inShop}`))
    await refused(`group delete accounts audit ${inShop}`, /--kind/)
    const complete = async (line: string) =>
      linesOf((await here.run(['__complete', ...line.split(' '), '--data', peer.data, ''])).stdout)
    for (const [line, name] of [
      [`group show ${inShop}`, 'accounts'],
      [`group delete ${inShop} accounts`, 'audit'],
      ['namespace show', 'shop'],
    ])
      await until(async () => (await complete(line)).includes(name), 20_000, `${line} completes ${name}`)

    await refused('namespace delete shop', /namespace shop is not empty \(topics: 1, logs: 1\): give --yes/)
    await refused('namespace delete / --yes', /default namespace/)
    await ok(run('namespace delete shop --yes'))
    assert.equal(await client.logs(), [])
  },
  slow,
)

test(
  'queue consume runs a command for each message, retries a failure, and outlasts the visibility timeout',
  async (tools) => {
    const { client, run, printed } = await setUp(tools)
    await ok(run('queue send jobs good bad --max-receives 2'))
    const script = 'v=$(cat); echo "$GRAPEVINE_TOPIC $v $GRAPEVINE_ATTEMPT"; test $v = good'
    const { stdout, stderr } = await ok(run('queue consume jobs --count 3 --exec', script))
    assert.equal(linesOf(stdout).sort(), ['jobs bad 1', 'jobs bad 2', 'jobs good 1'])
    assert.match(stderr, 'acknowledged 1, failed 2')
    assert.is(await printed('queue consume jobs.dead --count 1'), 'bad\n')

    await ok(run('queue send slow x --visibility 3s'))
    const result = JSON.parse(await printed('queue consume slow --count 1 --json --exec', 'sleep 4'))
    assert.equal([result.outcome, result.attempt, (await client.queue('slow').stats()).records], ['acknowledged', 1, 0])
  },
  slow,
)

test(
  'queue purge in a script empties a queue that was only sent to but no topic, --visibility is for one receive, and exchange publish respects a length limit',
  async (tools) => {
    const { client, run, printed } = await setUp(tools)
    await client.queue('unread').send(1)
    assert.match((await ok(run('queue purge unread'))).stderr, 'removed 1 message')
    await ok(run('pub history 1 2'))
    for (const line of ['queue purge history', 'queue purge history --yes']) {
      const { code, stderr } = await run(line)
      assert.equal([code, stderr.includes('history is a topic, not a queue')], [2, true])
    }
    assert.is(await printed('sub history --from earliest --count 2'), '1\n2\n')

    assert.match((await ok(run('pub history 3 --namespace shpo'))).stderr, 'warning: there is no namespace shpo')
    await ok(run('queue send brief 1 --visibility 10m'))
    await ok(run('queue receive brief --wait 10s --visibility 1s'))
    assert.is(JSON.parse(await printed('queue receive brief --wait 20s --json')).attempt, 2)
    assert.is((await client.queue('brief').stats()).settings.visibilityMs, 600_000)

    await ok(run('queue create short --max-length 1 --overflow reject-publish'))
    await ok(run('exchange create all --type fanout'))
    await ok(run('exchange bind all short'))
    assert.is((await run('exchange publish all 1 2')).code, 1)
    assert.is((await client.queue('short').stats()).records, 1)
  },
  slow,
)

test(
  'pub says when the name is that of a log or a queue, and publishes as before',
  async (tools) => {
    const { client, run } = await setUp(tools)
    await client.log('accounts').create()
    await createQueue(client.queue('jobs'))
    assert.match((await ok(run('pub accounts 1'))).stderr, /accounts is a log.*grapevine log append accounts/)
    assert.match((await ok(run('pub jobs 1'))).stderr, /jobs is a queue.*grapevine queue send jobs/)
    assert.is((await ok(run('pub news 1'))).stderr, 'published 1, confirmed 1\n')
    assert.is((await client.queue('jobs').stats()).records, 1)
  },
  slow,
)

const asking = 'queue purge asks on a terminal, unless --yes is given'
if (!existsSync('/usr/bin/script')) test.skip(asking, 'there is no script(1) to make a terminal')
else
  test(
    asking,
    async (tools) => {
      const { peer, client } = await setUp(tools)
      const queue = client.queue('jobs')
      const purge = async (typed: string, option = '', name = 'jobs') => {
        await queue.send(1)
        const command = `'${process.execPath}' '${main}' queue purge ${name} ${option} --data '${peer.data}'`
        const terminal = spawn('script', ['-qec', command, '/dev/null'])
        tools.use(() => void terminal.kill())
        if (typed !== '') terminal.stdout.once('data', () => terminal.stdin.write(typed))
        const said = await text(terminal.stdout)
        return [/Purge the queue\?/.test(said), (await queue.stats()).records]
      }
      assert.equal(await purge('n\n'), [true, 1])
      assert.equal(await purge('y\n'), [true, 0])
      assert.equal(await purge('', '--yes'), [false, 0])
      await client.topic('history').publish(1)
      assert.equal(await purge('', '', 'history'), [false, 1])
      assert.equal(
        (await client.queues()).map(({ name }) => name),
        ['jobs'],
      )
    },
    slow,
  )

test.run()
