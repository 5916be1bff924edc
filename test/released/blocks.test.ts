/** Kafka's batches in a cluster that still has a peer of release 98695bed, which cannot store them. */
import { execFile } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import { promisify } from 'node:util'
import * as assert from 'uvu/assert'
import { codeOf, eventsOf, peerOf } from '../helper/mesh.ts'
import { suite, type TestTools } from '../helper/suite.ts'
import { until } from '../helper/until.ts'
import { blockOf, fetchAll, keyed, partitionOf, refusalOf } from '../messaging/log/block-tools.ts'
import { releasedCheckout } from './checkout.ts'

const test = suite('released mesh')
const run = promisify(execFile)

async function upgradeLastVoter(released: string, { use, dir }: TestTools): Promise<void> {
  const folder = dir()
  const env = { ...process.env, XDG_RUNTIME_DIR: folder, XDG_DATA_HOME: folder, TMPDIR: folder }
  const [main, data] = [join(released, 'cli/main.ts'), join(folder, 'old')]
  const command = (...args: string[]) => run(process.execPath, [main, ...args, '--data', data], { env })
  const old = execFile(process.execPath, [main, 'up', '--json', '--no-discovery', '--data', data], { env })
  use(() => old.kill('SIGKILL'))
  const said: string[] = []
  old.stdout?.on('data', (line) => said.push(String(line)))
  await until(() => said.length > 0, 60_000, 'the released peer to start')
  const addresses = JSON.parse(said[0]?.split('\n')[0] ?? '').addresses.slice(0, 1)
  const [one, two] = await Promise.all(
    ['one', 'two'].map((name) => peerOf(use, { join: addresses, data: join(folder, name) })),
  )
  const events = [eventsOf(one), eventsOf(two)]
  await until(async () => (await one.friends()).length === 2, 60_000, 'the peers to connect')

  await command('log', 'create', 'old-log')
  const log = one.log('old-log', { codec: 'text' })
  await until(async () => (await log.status()).state[0]?.voters.length === 3, 60_000, 'three voters')
  // The released peer must also be able to vote in a log that a new peer founds with all three voters.
  await one.log('new-log', { partitions: 3 }).create()
  await command('log', 'append', 'new-log', '1')
  await log.append('before')
  const partition = await partitionOf(two, 'old-log')
  const block = blockOf([keyed('a', 'first'), keyed('b', 'second')], { producer: 7, epoch: 0, sequence: 0 })
  assert.is(await refusalOf(partition.append(block, 30_000)), 'old-voter')
  assert.is(await codeOf(log.grow(2)), 'InvalidOption')
  assert.is((await log.append('between')).offset, 1)

  old.kill('SIGTERM')
  await once(old, 'exit')
  const upgraded = await peerOf(use, { data, join: (await one.status()).addresses })
  await until(async () => (await refusalOf(partition.append(block, 30_000))) === '2', 60_000, 'the block to be stored')
  await two.close()
  const last = await upgraded.log('old-log', { codec: 'text' }).append('after', { timeoutMs: 60_000 })
  assert.is(last.offset, 4)
  const records = await fetchAll(await partitionOf(upgraded, 'old-log'))
  assert.equal(
    records.map(({ offset, value }) => `${offset} ${Buffer.from(value ?? [])}`),
    ['0 before', '1 between', '2 first', '3 second', '4 after'],
  )
  assert.equal(
    events.flat().filter(({ type }) => type === 'misbehaved'),
    [],
  )
  assert.not(said.join('').includes('misbehaved'), said.join(''))
}

const name = 'a partition refuses blocks until its last voter is upgraded, and then continues at the next offset'
const released = releasedCheckout('98695bed')
if ('missing' in released) test.skip(name, released.missing)
else test(name, (tools) => upgradeLastVoter(released.path, tools), { deadlineMs: 240_000 })

test.run()
