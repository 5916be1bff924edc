/**
 * Measures how long a peer takes to open one large partition, and how much memory the peer then uses. The partition has
 * no key index. It is filled in batches of 16 KiB, as by a Kafka producer with one request in flight. Each start runs
 * in a new process, and ends when an append is confirmed and the last old record is read.
 * Usage: `node sim/bench/open.ts [GIB…]`. The default sizes are 0.5 and 5.
 */
import { spawnSync } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { mkdtempSync, rmSync, writeSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
// Importing `create.ts` loads the peer's modules now, so that loading them is not part of the measured time.
import '../../node/create.ts'
import { createPeer, type Peer } from '../../node/index.ts'

const recordsPerBatch = 16
const recordBytes = 1024
const records = Array.from({ length: recordsPerBatch }, () => ({ value: randomBytes(recordBytes) }))

const peerIn = (data: string, syncEveryMs = 0) => createPeer({ data, discover: false, listen: [], syncEveryMs })
const logOf = (peer: Peer) => peer.log('large', { codec: 'bytes', keyIndex: false, replicas: 1 })

/** Fills the partition up to `gib`, and dies without closing anything. Syncs are deferred to save time. */
async function fill(data: string, gib: number): Promise<void> {
  const log = logOf(await peerIn(data, 1_000))
  await log.create()
  const { offset } = await log.append(randomBytes(recordBytes))
  for (let end = offset + 1; end * recordBytes < gib * 2 ** 30; end += recordsPerBatch) await log.appendMany(records)
  process.kill(process.pid, 'SIGKILL')
}

async function start(data: string): Promise<void> {
  const [began, before] = [performance.now(), process.cpuUsage()]
  const peer = await peerIn(data)
  const log = logOf(peer)
  const { offset } = await log.append(randomBytes(recordBytes))
  for await (const _ of log.read({ from: offset - 1 })) break
  const ms = performance.now() - began
  const { user, system } = process.cpuUsage(before)
  globalThis.gc?.()
  globalThis.gc?.()
  const { heapUsed, arrayBuffers, rss } = process.memoryUsage()
  const mib = (bytes: number) => `${(bytes / 2 ** 20).toFixed(1)} MiB`
  const time = `${ms.toFixed(0)} ms (processor ${((user + system) / 1000).toFixed(0)} ms)`
  writeSync(1, `${time}, heap ${mib(heapUsed)}, buffers ${mib(arrayBuffers)}, resident ${mib(rss)}\n`)
  await peer.close()
}

function run(...args: string[]): string {
  const child = spawnSync(process.execPath, ['--expose-gc', import.meta.filename, ...args], { encoding: 'utf8' })
  if (child.status !== 0 && child.signal !== 'SIGKILL') throw new Error(child.stderr)
  return child.stdout.trim()
}

function measure(sizes: readonly string[]): void {
  const data = mkdtempSync(join(tmpdir(), 'grapevine-open-'))
  try {
    for (const gib of sizes) {
      run('fill', data, gib)
      for (const stop of ['kill -9', 'a clean stop', 'a clean stop'])
        console.log(`${gib} GiB after ${stop}: ${run('start', data)}`)
    }
  } finally {
    rmSync(data, { recursive: true })
  }
}

const args = process.argv.slice(2)
const [step, data = '', gib] = args
if (step === 'fill') await fill(data, Number(gib))
else if (step === 'start') await start(data)
else measure(args.length > 0 ? args : ['0.5', '5'])
