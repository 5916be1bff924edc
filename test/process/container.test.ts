/** What a container does to a peer: little memory, a quota, a foreign user, and a pod that is scaled away and back. */
import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { chmodSync, readdirSync } from 'node:fs'
import { constants } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { setTimeout as sleep } from 'node:timers/promises'
import { connect } from 'amqplib'
import * as assert from 'uvu/assert'
import { storageError } from '../../node/storage/store/log-tail.ts'
import { clients } from '../../sim/bench/night/clients.ts'
import { startTraffic } from '../../sim/bench/night/traffic.ts'
import { compiled, testWithJava } from '../client/jms/java.ts'
import { run } from '../client/kafka/program.ts'
import { main, Neighbourhood, ok } from '../helper/process.ts'
import { suite } from '../helper/suite.ts'

const test = suite('container')
const slow = { deadlineMs: 180_000 }

/** A peer with the heap and the watermark of a container of 512 MiB. */
async function smallPeer(tools) {
  const serve = ['amqp', 'sqs', 'kafka', 'mqtt', 'stomp', 'pulsar', 'openwire']
    .map((name) => `${name}=127.0.0.1:0`)
    .join()
  const env = { NODE_OPTIONS: '--max-old-space-size=256 --max-semi-space-size=8' }
  const args = ['--no-discovery', '--max-memory', '410MiB', '--serve', serve]
  const peer = await new Neighbourhood(tools).up('a', args, { env })
  const ports = Object.entries(peer.events[0].serves).map(([name, url]) => [name, url.replace(/^.*\/\//, '')])
  return { peer, ports: Object.fromEntries(ports) }
}

test(
  'a publisher is blocked before the heap is full, and goes on after a purge',
  async (tools) => {
    const { peer, ports } = await smallPeer(tools)
    const open = async () => (await connect(`amqp://${ports.amqp}`)).on('error', () => {})
    const connection = await open()
    const channel = (await connection.createConfirmChannel()).on('error', () => {})
    const owner = await (await open()).createChannel()
    await owner.assertQueue('flood', { exclusive: true })
    const blocked = once(connection, 'blocked').then(() => true)
    let sent = 0
    do
      for (let at = 0; at < 200; at++)
        channel.sendToQueue('flood', Buffer.from('x'), { headers: { note: String(sent++).padEnd(3_000, '.') } })
    while (!(await Promise.race([blocked, channel.waitForConfirms().then(() => false)])))
    assert.match(JSON.stringify((await peer.status()).troubles), 'heap is nearly full')
    const unblocked = once(connection, 'unblocked')
    await owner.purgeQueue('flood')
    await unblocked
  },
  slow,
)

for (const name of Object.keys(clients)) {
  const title = `a small peer survives a minute of flooding without consumers, and drains (${name})`
  if (name === 'pulsar' && spawnSync('python3', ['-c', 'import pulsar']).status !== 0)
    test.release.skip(title, 'needs pulsar-client')
  else
    test.release(
      title,
      async (tools) => {
        const { peer, ports } = await smallPeer(tools)
        const traffic = await startTraffic(name, [ports])
        tools.use(() => traffic.stop())
        await traffic.report({ isConsuming: false })
        await sleep(1_000)
        await traffic.report({ perSecond: 1e6, inFlight: 5_000 })
        await sleep(60_000)
        const { confirmed, missing } = await traffic.report({ perSecond: 0, inFlight: 0, isConsuming: true })
        assert.ok(missing > 10_000, `${missing} of ${confirmed} messages wait`)
        for (let report = await traffic.report(); report.missing > 0; report = await traffic.report()) {
          assert.ok(report.pauseMs < 60_000, `${report.missing} of ${missing} messages do not arrive`)
          await sleep(500)
        }
        assert.is(await peer.stop(), 0, peer.errors())
      },
      { deadlineMs: 1_200_000 },
    )
}

await testWithJava(
  test.release,
  'a small peer survives a minute of flooding without consumers, and drains (openwire)',
  async (tools) => {
    const place = (name) => join(import.meta.dirname, '../client/jms/java', name)
    const java = await compiled(tools, place('pom.xml'), [place('Flood.java')])
    const { peer, ports } = await smallPeer(tools)
    const [confirmed, missing] = await run(tools, java('Flood', `tcp://${ports.openwire}`))
    assert.ok(Number(confirmed.split(' ')[1]) > 10_000, confirmed)
    assert.is(missing, 'missing 0')
    assert.is(await peer.stop(), 0, peer.errors())
  },
)

test('an exceeded quota is a full disk', () => {
  const [errno, code] = [-constants.errno.EDQUOT, `Unknown system error -${constants.errno.EDQUOT}`]
  assert.is(storageError(Object.assign(new Error(code), { errno, code, syscall: 'write' }), 'x').code, 'StorageFull')
})

const bare = 'a peer and a command run as an unknown user, on a read-only root, without an environment'
if (process.getuid() !== 0 || spawnSync('unshare', ['-m', 'true']).status !== 0) test.skip(bare, 'needs root')
else
  test(
    bare,
    async ({ dir, use }) => {
      const data = dir()
      chmodSync(data, 0o777)
      const script = `mount --bind "$0" "$0" && for each in / /tmp; do mount --rbind $each $each && mount -o remount,bind,ro $each; done &&
      mount -o remount,bind,ro / && exec setpriv --reuid 54321 --regid 0 --clear-groups env -i "$@" --data "$0"`
      const args = (...words) => ['-m', 'sh', '-c', script, data, process.execPath, main, ...words]
      const peer = spawn('unshare', args('up', '--json', '--mesh', data), { stdio: ['ignore', 'pipe', 'inherit'] })
      use(() => void peer.kill('SIGKILL'))
      assert.match((await once(createInterface(peer.stdout), 'line'))[0], '"ready"')
      const command = (...words) => spawnSync('unshare', args(...words), { encoding: 'utf8' })
      assert.is(command('queue', 'send', 'jobs', 'hello').stderr, 'sent 1, confirmed 1\n')
      assert.is(command('queue', 'receive', 'jobs', '--ack', '--wait', '20s').stdout, 'hello\n')
      peer.kill('SIGTERM')
      assert.is((await once(peer, 'exit'))[0], 0)
    },
    slow,
  )

test(
  'with --rejoin, a peer that was removed while it was stopped returns as a new member',
  async (tools) => {
    const here = new Neighbourhood(tools)
    const up = (name, ...more) => here.up(name, ['--name', name, '--mesh', here.root, '--production', ...more])
    const [a, , , d] = await Promise.all(['a', 'b', 'c', 'd'].map((name) => up(name)))
    await ok(a.run(['wait', '--peers', '4']))
    await ok(d.run(['queue', 'send', 'jobs', 'hello']))
    await d.stop()
    await ok(a.run(['peer', 'delete', 'd']))
    // The peer learns of its removal from the cluster, and exits. Its supervisor then starts it again.
    await up('d', '--rejoin').then(
      ({ ended }) => ended,
      // It may exit before its API has answered.
      (error) => assert.is(error.code, 'ApiFailed'),
    )
    const again = await up('d', '--rejoin')
    assert.is.not(again.id, d.id)
    await ok(a.run(['wait', '--peers', '4']))
    assert.is(String((await ok(again.run(['queue', 'receive', 'jobs', '--ack', '--wait', '30s']))).stdout), 'hello\n')
    const aside = readdirSync(again.data).find((name) => name.startsWith('.removed-'))
    assert.ok(readdirSync(`${again.data}/${aside}`).includes('key'))
  },
  slow,
)

test.run()
