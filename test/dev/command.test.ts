/** `grapevine dev` as a process. */
import { once } from 'node:events'
import { globSync } from 'node:fs'
import { createServer } from 'node:net'
import { join } from 'node:path'
import * as assert from 'uvu/assert'
import { main, Neighbourhood, ok } from '../helper/process.ts'
import { suite } from '../helper/suite.ts'
import { until } from '../helper/until.ts'

const test = suite('dev')
const slow = { deadlineMs: 120_000 }
const clients = [process.execPath, join(import.meta.dirname, 'clients.ts')]
const dev = ['dev', '--random-ports']
const filesIn = ({ root }) => globSync('**', { cwd: root }).filter((path) => !/compile-cache|^(run|\.)$/.test(path))

function isRunning(pid) {
  try {
    return process.kill(pid, 0)
  } catch {
    return false
  }
}

test(
  'runs side by side serve all clients, share nothing and leave nothing',
  async (tools) => {
    const here = new Neighbourhood(tools)
    const runs = [[], [], ['--peers', '3']].map((more) => ok(here.run([...dev, ...more, '--', ...clients])))
    for (const { stdout, stderr } of await Promise.all(runs)) {
      assert.is(String(stdout), 'all clients work\n')
      assert.match(stderr, /^ {2}KAFKA_BOOTSTRAP_SERVERS +127\.0\.0\.1:\d+/m)
    }
    assert.equal(filesIn(here), [])
  },
  slow,
)

test(
  'the command gets the signals and decides the exit code, and its background processes end',
  async (tools) => {
    const here = new Neighbourhood(tools)
    const script = 'trap "exit 7" INT; sleep 600 & echo $!; wait'
    const running = here.start([...dev, '--serve', 'mqtt', '--', 'sh', '-c', script])
    const pid = Number(await until(() => running.output().toString(), 60_000))
    process.kill(running.pid, 'SIGINT')
    assert.is((await running.ended).code, 7)
    await until(() => !isRunning(pid), 10_000, 'the background process ends')
    const missing = await here.run([...dev, '--serve', 'mqtt', '--', 'no-such-command'])
    assert.equal([missing.code, missing.stderr.includes('no such command')], [127, true])
  },
  slow,
)

test(
  'with --data, the messages outlive a kill, and commands reach the cluster through its variables',
  async (tools) => {
    const here = new Neighbourhood(tools)
    const args = [...dev, '--serve', 'amqp', '--data', join(here.root, 'kept')]
    const inside = (script) => ['--', 'sh', '-ec', script.replaceAll('grapevine', `'${process.execPath}' '${main}'`)]
    const killed = await here.run([...args, ...inside('grapevine wait; grapevine queue send jobs one; kill -9 $PPID')])
    assert.is(killed.code, 'SIGKILL')
    const script = 'grapevine queue list --json; grapevine reset; grapevine queue list --json'
    const [before, after] = String((await ok(here.run([...args, ...inside(script)]))).stdout).split('\n')
    assert.equal([JSON.parse(before)[0].ready, after], [1, '[]'])
  },
  slow,
)

test(
  'an unmet option is reported, and refused with --strict',
  async (tools) => {
    const here = new Neighbourhood(tools)
    const script = `
      const { connect } = await import(${JSON.stringify(import.meta.resolve('amqplib'))})
      const channel = (await (await connect(process.env.AMQP_URL)).createChannel()).on('error', () => {})
      const quorum = { arguments: { 'x-queue-type': 'quorum', 'x-quorum-initial-group-size': 5 } }
      console.log((await channel.assertQueue('jobs', quorum).catch((error) => error)).code)
      process.exit()`
    const run = (...more) => ok(here.run([...dev, '--serve', 'amqp', ...more, '--', process.execPath, '-e', script]))
    const [lenient, strict] = await Promise.all([run(), run('--strict')])
    assert.match(lenient.stderr, 'unmet RabbitMQ x-quorum-initial-group-size')
    assert.equal([String(lenient.stdout), String(strict.stdout)], ['undefined\n', '406\n'])
  },
  slow,
)

test('a port that is taken is named, with the way out', async (tools) => {
  const here = new Neighbourhood(tools)
  const server = createServer().listen(1883, '127.0.0.91')
  tools.use(() => server.close())
  await once(server, 'listening')
  const { code, stderr } = await here.run(['dev', '--bind', '127.0.0.91', '--serve', 'mqtt'])
  assert.is(code, 1)
  assert.match(stderr, /127\.0\.0\.91:1883 \(mqtt\).*--random-ports/)
})

test('`wait` fails without a peer, and `reset` leaves a peer of `up` alone', async (tools) => {
  const here = new Neighbourhood(tools)
  const alone = await here.run(['wait', '--timeout', '300ms'])
  assert.equal([alone.code, alone.stderr.includes('not ready after')], [1, true])
  const peer = await here.up('a', ['--ephemeral', '--no-discovery'])
  await ok(peer.run(['wait']))
  assert.match((await peer.run(['wait', '--peers', '2', '--timeout', '2s'])).stderr, 'not ready after 2s')
  assert.match((await peer.run(['reset'])).stderr, 'was not started by `grapevine dev`')
})

test.run()
