/** What a new user meets: messages that blame the right thing, options that agree, and defaults. */
import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { connect, createServer } from 'node:net'
import { join } from 'node:path'
import * as assert from 'uvu/assert'
import { readDefinitions } from '../../cli/definitions.ts'
import { grapevine } from '../../cli/program.ts'
import { connectPeer } from '../../node/index.ts'
import { simulate } from '../../sim/index.ts'
import { addressesOf, peerOf } from '../helper/mesh.ts'
import { main, Neighbourhood, ok } from '../helper/process.ts'
import { suite } from '../helper/suite.ts'
import { until } from '../helper/until.ts'

const test = suite('the first hour')
const slow = { deadlineMs: 120_000 }
const library = new URL('../../node/index.ts', import.meta.url)
const commandAt = (path) =>
  path.split(' ').reduce((parent, name) => parent.commands.find((each) => each.name() === name), grapevine())

test(
  'a command says that a paused peer does not answer, and waits for a short pause',
  async (tools) => {
    const peer = await new Neighbourhood(tools).up('a', ['--no-discovery'])
    process.kill(peer.pid, 'SIGSTOP')
    const { code, stderr } = await peer.run(['queue', 'send', 'jobs', 'hello'])
    assert.is(code, 1)
    assert.match(stderr, /the peer in .* does not answer/)
    assert.not.match(stderr, /Stop that process|is in use/)
    const sending = peer.start(['queue', 'send', 'jobs', 'hello'])
    await until(() => sending.errors().includes('trying again'), 30_000)
    process.kill(peer.pid, 'SIGCONT')
    await ok(sending.ended)
  },
  slow,
)

test('a connection that ends during its handshake is not blamed on the secret', async ({ use }) => {
  const [address] = await addressesOf(await peerOf(use, { mesh: 'shared' }))
  const proxy = createServer((near) => {
    const far = connect(Number(/tcp\/(\d+)/.exec(address)[1]), '127.0.0.1')
    let answer = ''
    near.on('error', () => {}).pipe(far)
    // The first two lines choose the encryption.
    far
      .on('error', () => {})
      .on('data', (data) => {
        if (answer.split('\n').length > 2) return void near.end()
        answer += data
        near.write(data)
      })
    near.on('close', () => far.destroy())
  })
  await once(proxy.listen(0, '127.0.0.1'), 'listening')
  use(() => void proxy.close())
  const peer = await peerOf(use, { mesh: 'shared', join: [`/ip4/127.0.0.1/tcp/${proxy.address().port}`] })
  const failure = await until(async () => (await peer.status()).joins[0].failure, 30_000)
  assert.match(failure, 'closed the connection during the handshake')
  assert.equal((await peer.status()).troubles, [])
})

test('JSON definitions may have comments, and a mistake in them is called one of JSON', async ({ dir }) => {
  const file = join(dir(), 'definitions.json')
  writeFileSync(file, '// the shop\r\n{ "queues": [{ "name": "a//b" }, /* "x" */\r\n], // last\r\n}')
  assert.equal((await readDefinitions(file)).definitions, { queues: [{ name: 'a//b' }] })
  writeFileSync(file, '// the shop\n{ "queues": [\n{ "name": "a" } { "name": "b" }] }')
  assert.match((await readDefinitions(file).catch((error) => error)).message, /json:3: this is not valid JSON/)
  writeFileSync(file, '{ "queues":\u00a0[] }')
  assert.match((await readDefinitions(file).catch((error) => error)).message, /json:1: replace the no-break/)
})

test('commands with the same job have the same options', () => {
  for (const [paths, flags] of [
    ['pub, queue send, log append', '--file --codec --skip-invalid --header --timeout'],
    ['pub, log append', '--key --key-field'],
    ['pub, queue send', '--confirm'],
    ['sub, log read', '--from --last --offset --key --count --idle --timeout --raw'],
    ['sub, log read, queue browse, queue receive', '--where --format'],
    ['consume, log consume', '--group --from'],
    [
      'consume, queue consume, log consume',
      '--exec --format --concurrency --count --idle --max-receives --dead-letter',
    ],
    ['topic create, topic set, log create, log set', '--max-age --max-bytes --max-records --compact'],
  ])
    for (const path of paths.split(', '))
      for (const flag of flags.split(' '))
        assert.ok(
          commandAt(path).options.some(({ long }) => long === flag),
          `${path} ${flag}`,
        )
})

test(
  'those options have their effect on logs and queues',
  async (tools) => {
    const peer = await new Neighbourhood(tools).up('a', ['--no-discovery'])
    const out = async (line, ...more) => String((await ok(peer.run([...line.split(' '), ...more]))).stdout)
    for (const _ of [1, 2]) await out('log create l --max-records 99 --compact')
    assert.is((await peer.client.log('l').settings()).retention.maxRecords, 99)
    assert.is.not((await peer.run('log create l --max-records 98'.split(' '))).code, 0)
    await out('log append l --key-field id {"id":"a"} {"id":"b"}')
    await out('log append l --key-field id --atomic --header region=eu {"id":"c"}')
    assert.is(await out('log read l --last 2 --count 2 --format %p/%o/%k,'), '0/1/b,0/2/c,')
    assert.is(await out('log read l --from earliest --count 1 --where', "region = 'eu'"), '{"id":"c"}\n')
    const late = await peer.run('log read l --last 1 --count 2 --timeout 2s'.split(' '))
    assert.equal([late.code, /stopped after [01] of 2/.test(late.stderr)], [1, true])
    assert.is(await out('log consume l --group g --from earliest --count 1 --format %p:%k'), '0:a')
    assert.match((await peer.run('sub l --idle 3s'.split(' '))).stderr, /l is a log.*log read l/)
    assert.is(JSON.parse(await out('topic create t --keep 2 --json')).keep, 2)
    await out('queue send q one two --header a=b')
    assert.is(await out('queue browse q --max 1 --format %s:%h'), 'one:a=b')
    assert.is(await out('queue receive q --wait 20s --ack --format %S'), '3')
    assert.is((await peer.run('queue send q two --confirm 1 --timeout 1s'.split(' '))).code, 1)
  },
  slow,
)

test('the help of `up` begins with the few options that a newcomer needs', () => {
  const [, first] = /Getting started:\n(.*?)\n\n/s.exec(commandAt('up').helpInformation())
  assert.equal(first.match(/(?<=^ {2})--[\w-]+/gm), [
    '--data',
    '--serve',
    '--join',
    '--mesh',
    '--listen',
    '--production',
  ])
  assert.not.match(commandAt('up').helpInformation(), /^Options:/m)
})

test(
  'connectPeer() without options uses what `dev` exports',
  async (tools) => {
    const program = `const peer = await (await import('${library}')).connectPeer(); console.log(peer.id); await peer.close()`
    const command = [process.execPath, '--input-type=module', '-e', program]
    const dev = new Neighbourhood(tools).run(['dev', '--random-ports', '--serve', 'mqtt', '--', ...command])
    assert.match(String((await ok(dev)).stdout), /^12D3/)
    assert.match((await connectPeer().catch((error) => error)).message, 'grapevine dev -- COMMAND')
  },
  slow,
)

test(
  'a peer starts where the global `performance` has no event loop, as on Bun',
  () => {
    const program = `const whole = performance
    globalThis.performance = new Proxy({}, { get: (_, key) => key === 'eventLoopUtilization' ? undefined : whole[key]?.bind?.(whole) ?? whole[key] })
    await (await (await import('${library}')).createPeer({ discover: false })).close()`
    const { status, stderr } = spawnSync(process.execPath, ['--input-type=module', '-e', program])
    assert.is(status, 0, String(stderr))
  },
  slow,
)

test('simulated peers know the names that a test gives them', async () => {
  const names = await simulate({ peers: [{ name: 'hub' }, {}] }, async (world) => {
    await world.sleep(10_000)
    return (await world.peers[0].peers()).map(({ name }) => name)
  })
  assert.equal(names.sort(), ['hub', 'p1'])
})

const signals = 'on a terminal, the command of `dev` gets one SIGINT for Ctrl-C, and one for a signal to `dev`'
if (spawnSync('script', ['--version']).error) test.skip(signals, 'no script here')
else
  test(
    signals,
    async ({ dir, use }) => {
      const program = join(dir(), 'count.cjs')
      writeFileSync(
        program,
        `let count = 0
      process.on('SIGINT', () => console.log('signals:' + ++count))
      process.stdin.on('data', () => { console.log('total:' + count); process.exit() })
      console.log('parent:' + process.ppid)`,
      )
      const dev = `'${process.execPath}' '${main}' dev --quiet --random-ports --serve mqtt -- '${process.execPath}' '${program}'`
      const terminal = spawn('script', ['-qec', `trap : INT; ${dev}; :`, '/dev/null'])
      use(() => void terminal.kill('SIGKILL'))
      let out = ''
      terminal.stdout.on('data', (text) => {
        out += text
      })
      const pid = Number(await until(() => /parent:(\d+)\s/.exec(out)?.[1], 60_000))
      const settle = () => new Promise((resolve) => setTimeout(resolve, 1_500))
      // The kernel merges signals that arrive together.
      process.kill(pid, 'SIGSTOP')
      terminal.stdin.write('\x03')
      await until(() => out.includes('signals:1'))
      process.kill(pid, 'SIGCONT')
      await settle()
      assert.not.match(out, 'signals:2')
      process.kill(pid, 'SIGINT')
      await until(() => out.includes('signals:2'))
      await settle()
      terminal.stdin.write('\n')
      await once(terminal, 'close')
      assert.match(out, 'total:2')
    },
    slow,
  )

test.run()
