/** Staged incidents. Another peer's diagnosis names the cause of each, and the manual's remedy ends it. */
import { execFile, spawnSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { promisify } from 'node:util'
import { connectAsync } from 'mqtt'
import * as assert from 'uvu/assert'
import { findingsOf, gatherFacts } from '../../../node/base/diagnosis/diagnosis.ts'
import { startGateway } from '../../../node/index.ts'
import { serveMqtt } from '../../../node/mqtt.ts'
import { memoryDisk } from '../../../node/storage/store/memory.ts'
import { channelTo, endpointOf } from '../../gateway/amqp091/endpoint.ts'
import { addressesOf, friendly, peerOf, peerOn } from '../../helper/mesh.ts'
import { main } from '../../helper/process.ts'
import { suite } from '../../helper/suite.ts'
import { until } from '../../helper/until.ts'

const test = suite('incidents')
const manual = readFileSync(join(import.meta.dirname, '../../../docs/operate/troubleshooting.md'), 'utf8')
const MiB = 2 ** 20

/** `far` has a disk and a memory that the test controls. The findings are those of `near`. */
async function clusterOf(use) {
  const machine = { freeBytes: 10_000 * MiB, memoryBytes: 100 * MiB }
  const room = {
    measure: async () => ({ freeBytes: machine.freeBytes, totalBytes: 100_000 * MiB }),
    spendReserve: async () => false,
    keepReserve: async () => undefined,
  }
  const ports = { disk: { ...memoryDisk(), room }, memory: () => ({ ...machine, memoryBytesMax: 1_000 * MiB }) }
  const near = await peerOf(use, { name: 'near' })
  const far = await peerOn(use, ports, { name: 'far', join: await addressesOf(near) })
  await friendly(near)
  const { address, token } = use(await startGateway({ peer: near }))
  let last = []
  const find = async (cause, says) => {
    last = findingsOf({ ...(await gatherFacts(near, { now: Date.now, sleep: () => sleep(0) })), stuckMs: 0 })
    return last.find((each) => each.cause === cause && says.test(each.says))
  }
  const explain = (what) => () => assert.unreachable(`${what}: ${JSON.stringify(last, null, 1)}`)
  return {
    near,
    far,
    machine,
    async incident(cause, says, remedy) {
      await until(() => find(cause, says), 20_000).catch(explain(`no ${cause} says ${says}`))
      await remedy(await find(cause, says))
      await until(async () => !(await find(cause, says)), 20_000).catch(explain(`${cause} goes on`))
    },
    /** Returns a remedy that runs the last command of the advice. The manual must name that command too. */
    advised: (...more) => {
      return ({ advice }) => {
        const words = [...advice.matchAll(/`grapevine ([^`]+)`/g)].at(-1)[1].replace(/ N$/, '').split(' ')
        assert.match(manual, `\`grapevine ${words[0]} ${words[1]}\``)
        const env = { ...process.env, GRAPEVINE_TOKEN: token }
        return promisify(execFile)(process.execPath, [main, ...words, ...more, '--api', address], { env })
      }
    },
  }
}

test(
  'stuck backlogs are named with their cause and their holder',
  async ({ use }) => {
    const { near, far, incident, advised } = await clusterOf(use)
    const endpoint = await endpointOf(use, far)

    await far.queue('orphans').send(1)
    await incident('no-consumer', /^Queue orphans has 1 message, .* and no consumer/, advised())

    const hung = await channelTo(use, endpoint)
    await hung.assertQueue('jobs')
    for (const value of [1, 2, 3]) await near.queue('jobs').send(value)
    await hung.prefetch(2)
    await hung.consume('jobs', () => undefined, { consumerTag: 'worker-7' })
    const holder =
      /^Queue jobs has 3 .* consumer worker-7 at 127\.0\.0\.1:\d+ .*on peer far .* holds 2 with a prefetch of 2/
    await incident('consumer-stuck', holder, async () => {
      await hung.close()
      await (await channelTo(use, endpoint)).consume('jobs', () => undefined, { noAck: true })
      await until(async () => (await near.queue('jobs').stats()).records === 0, 20_000)
    })

    await far.queue('held').send(1)
    await far.queue('held').configure({ paused: true })
    await incident('queue-paused', /^Queue held .* is paused/, advised())

    await far.queue('poison').send(1)
    await (await far.queue('poison').receive({ waitMs: 10_000 }))[0].reject()
    await incident('dead-letters', /^Queue poison has 1 dead letter/, advised())

    for (const value of [1, 2, 3, 4]) await far.queue('short', { maxLength: 5 }).send(value)
    await incident('queue-full', /^Queue short has 4 of at most 5/, advised('100'))

    const log = far.log('orders')
    await log.create()
    await log.group('billing').seek('earliest')
    await log.append(1)
    await incident('no-consumer', /^Group billing on log orders has 1 message/, () => log.group('billing').delete())

    const { endpoint: url } = use(await serveMqtt({ peer: far, listen: '127.0.0.1:0' }))
    const device = await connectAsync(url, { clientId: 'lamp', clean: false })
    await device.subscribeAsync('home/#', { qos: 1 })
    await device.endAsync()
    await near.subjects().publish('home/light', 1)
    await incident('session-abandoned', /^Session mqtt\/lamp has 1 message/, advised('--yes'))
  },
  { deadlineMs: 120_000 },
)

test(
  'what runs out on one peer is named on another, before and after it blocks publishers',
  async ({ use }) => {
    const { far, machine, incident, advised } = await clusterOf(use)
    const [free, occupy] = [(size) => (machine.freeBytes = size * MiB), (size) => (machine.memoryBytes = size * MiB)]

    free(1_023)
    await incident('disk-nearly-full', /peer far .* 1023.0 MiB free/, () => free(1_024))
    free(255)
    await incident('disk-full', /peer far .* below its watermark of 256.0 MiB/, () => free(10_000))
    occupy(640)
    await incident('running-out', /^Peer far .* 640.0 MiB of 800.0 MiB for memory/, () => occupy(639))
    occupy(801)
    await incident('memory-full', /^Peer far .* publishers are blocked/, () => occupy(100))

    await far.namespaces.create('shop', { maxStorageBytes: 1_000 })
    await far
      .namespace('shop')
      .topic('big', { codec: 'bytes' })
      .publish(crypto.getRandomValues(new Uint8Array(2_000)))
    await incident('quota-reached', /^The namespace shop .* storage/, advised('--max-storage', '1MB'))
  },
  { deadlineMs: 120_000 },
)

const expires = 'a certificate that will soon expire is named until its files are replaced'
if (spawnSync('openssl', ['version']).error) test.skip(expires, 'openssl cannot be installed')
else
  test(expires, async ({ use, dir }) => {
    const { near, far, incident } = await clusterOf(use)
    const folder = dir()
    const tls = { cert: join(folder, 'cert.pem'), key: join(folder, 'key.pem') }
    const request = 'req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=broker'.split(' ')
    const issue = (days) => spawnSync('openssl', [...request, '-days', days, '-keyout', tls.key, '-out', tls.cert])
    issue('13')
    use(await serveMqtt({ peer: far, listen: '127.0.0.1:0', tls }))
    await incident('certificate-expires', /CN=broker .* of peer far .* expires in 12 days/, () => issue('15'))
    use(await serveMqtt({ peer: near, listen: '127.0.0.1:0', tls }))
    assert.match(await near.metrics(), /^grapevine_expiry_timestamp_seconds\{kind="certificate",name="CN=broker /m)
  })

test.run()
