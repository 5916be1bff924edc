/** Files that were damaged while their peer was stopped are noticed, told of, and made whole from friends. */
import { readdirSync, readFileSync, statSync, truncateSync, writeFileSync } from 'node:fs'
import { open } from 'node:fs/promises'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import * as assert from 'uvu/assert'
import { Neighbourhood, ok, type PeerProcess } from '../helper/process.ts'
import { suite } from '../helper/suite.ts'
import { until } from '../helper/until.ts'

const test = suite('process')
const count = 20_000
const healedMs = 30_000
const lines = Array.from({ length: count }, (_, i) => `{"order":${i},"note":"${(i * 7919).toString(36).repeat(8)}"}\n`)
const input = Buffer.from(lines.join(''))

/** Three peers that all carry the topic; the last two have been stopped. */
async function threePeers(here: Neighbourhood): Promise<PeerProcess[]> {
  const peers = await Promise.all(['1', '2', '3'].map((name) => here.up(name)))
  const [first] = peers
  assert.ok(first)
  const publisher = first.start(['pub', 'orders', '--confirm', '2'])
  // A fifth at a time, each stored before the next, so that there are batches on both sides of the damage.
  for (let at = 0; at < count; at += count / 5) {
    publisher.stdin.write(lines.slice(at, at + count / 5).join(''))
    await until(async () => (await recordsAt(first)) === at + count / 5, 20_000, `${at} records are stored`)
  }
  publisher.stdin.end()
  await ok(publisher.ended)
  for (const peer of peers.slice(1)) assert.is(await peer.stop(), 0)
  return peers
}

async function recordsAt(peer: PeerProcess): Promise<number> {
  const topics = await peer.client.topics()
  return topics.find((topic) => topic.name === 'orders')?.records ?? 0
}

function segmentOf(here: Neighbourhood, name: string): string {
  const folder = join(here.folderOf(name), 'topics', 'orders')
  const [segment, ...more] = readdirSync(folder).filter((file) => file.endsWith('.seg'))
  assert.equal(more, [])
  return join(folder, segment ?? '')
}

async function flipBit(path: string): Promise<void> {
  const file = await open(path, 'r+')
  const middle = Math.floor(statSync(path).size / 2)
  const byte = Buffer.alloc(1)
  await file.read(byte, 0, 1, middle)
  byte.writeUInt8(byte.readUInt8() ^ 0b0001_0000)
  await file.write(byte, 0, 1, middle)
  await file.close()
}

async function readsAll(peer: Pick<PeerProcess, 'run'>): Promise<void> {
  const args = ['sub', 'orders', '--from', 'earliest', '--count', String(count), '--timeout', '15s']
  const { stdout } = await ok(peer.run(args))
  assert.is(stdout.length, input.length)
  // The damaged batch may stand elsewhere among the others, but here all are of one feed: their order is fixed.
  assert.ok(stdout.equals(input), 'every line, once, in order')
}

test(
  'a flipped bit and a lost end are told of and healed, and nothing wrong is ever served',
  async (tools) => {
    const here = new Neighbourhood(tools)
    const [healthy] = await threePeers(here)
    await flipBit(segmentOf(here, '2'))
    truncateSync(segmentOf(here, '3'), statSync(segmentOf(here, '3')).size - 100)

    const [flipped, cut] = await Promise.all([here.up('2'), here.up('3')])
    const { topic, kind } = await flipped.event('damage-found')
    assert.equal([topic, kind], ['orders', 'damaged'])
    assert.is((await cut.event('damage-found')).kind, 'damaged')
    await flipped.event('damage-repaired', healedMs)
    const whole = async (peer: PeerProcess) => (await recordsAt(peer)) === count
    await until(async () => (await whole(flipped)) && (await whole(cut)), healedMs, 'both hold every record')

    // Each is then asked alone.
    await Promise.all([healthy?.kill(), cut.kill()])
    await readsAll(flipped)
    await flipped.kill()
    await readsAll(await here.up('3'))
  },
  { deadlineMs: 90_000 },
)

test(
  'a peer without friends that was killed tells a harmed last record from an unfinished write',
  async (tools) => {
    const here = new Neighbourhood(tools)
    for (const [name, kind, harm] of [
      [
        'flipped',
        'damaged',
        (bytes: Buffer, end: number) => bytes.fill((bytes[end - 100] as number) ^ 1, end - 100, end - 99),
      ],
      ['cut', 'damaged', (bytes: Buffer, end: number) => bytes.subarray(0, end - 100)],
      [
        'torn',
        'torn-end',
        (bytes: Buffer, end: number) => Buffer.concat([bytes.subarray(0, end), bytes.subarray(16, 200)]),
      ],
    ] as const) {
      const before = await here.up(name)
      for (const value of ['first', 'last']) await before.client.topic('orders').publish(value.repeat(99))
      // The mark that says how far the log is synced follows within 20 ms.
      await sleep(200)
      await before.kill()
      const path = segmentOf(here, name)
      const bytes = readFileSync(path)
      writeFileSync(path, harm(bytes, bytes.findLastIndex((byte) => byte !== 0) + 1))
      const after = await here.up(name)
      assert.equal([name, (await after.event('damage-found')).kind], [name, kind])
      assert.is(await recordsAt(after), kind === 'damaged' ? 1 : 2)
      await after.client.topic('orders').publish('new')
      assert.is(await recordsAt(after), kind === 'damaged' ? 2 : 3)
      assert.is(await after.stop(), 0)
    }
  },
  { deadlineMs: 90_000 },
)

test(
  'a reader that starts before the damage is repaired waits and gets everything; without --json its peer says in a sentence what it found',
  async (tools) => {
    const here = new Neighbourhood(tools)
    const [healthy] = await threePeers(here)
    await healthy?.stop()
    await flipBit(segmentOf(here, '2'))
    const place = ['--data', here.folderOf('2')]
    const flipped = here.start(['up', ...place])
    await until(() => /damage found: topic orders, .*kind damaged/.test(flipped.errors()), 40_000, 'it says so')
    const reading = readsAll({ run: (args) => here.run([...args, ...place]) })
    await here.up('1')
    await reading
    await until(() => /damage repaired: topic orders/.test(flipped.errors()), healedMs, 'it says that it is repaired')
    assert.is(flipped.output().length, 0)
  },
  { deadlineMs: 90_000 },
)

test.run()
