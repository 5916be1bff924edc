/** Offers twice what the cluster can take, and restarts one peer after another. */
import { setTimeout as sleep } from 'node:timers/promises'
import type { Tools } from '../../real/chaos/neighbourhood.ts'
import { processUse } from '../process-use.ts'
import type { ClientName } from './clients.ts'
import { Cluster, names } from './cluster.ts'

const capacityMs = 20_000
const watermark = '1GiB'
const pauseMsMax = 10_000

/** Prints a table, and resolves with whether nothing was lost, and memory and pauses stayed within their bounds. */
export async function overload(tools: Tools, clients: readonly ClientName[], ms: number): Promise<boolean> {
  const cluster = new Cluster(tools)
  await cluster.start(clients, ['--max-memory', watermark])
  await cluster.report(() => ({ perSecond: 1e6, inFlight: 500 }))
  await sleep(capacityMs / 2)
  const warm = await cluster.report()
  await sleep(capacityMs)
  const measured = await cluster.report()
  const capacityOf = (name: ClientName) =>
    (1_000 * ((measured.get(name)?.confirmed ?? 0) - (warm.get(name)?.confirmed ?? 0))) / capacityMs
  await cluster.report((name) => ({ perSecond: (2 * capacityOf(name)) / names.length, inFlight: 5_000 }))
  let peakBytes = 0
  const notePeak = () => {
    peakBytes = Math.max(peakBytes, ...cluster.peers.map(({ pid }) => processUse(pid).peakBytes))
  }
  const shareMs = ms / (names.length + 1)
  await sleep(shareMs)
  for (const at of names.keys()) {
    const nextAt = performance.now() + shareMs
    notePeak()
    await cluster.peers[at]?.stop()
    await cluster.up(at)
    await sleep(Math.max(0, nextAt - performance.now()))
  }
  const ended = await cluster.report(() => ({ perSecond: 0 }))
  const drained = await cluster.drained()
  notePeak()
  const rows = clients.map((name) => ({
    client: name,
    'capacity/s': Math.round(capacityOf(name)),
    'confirmed/s': Math.round(
      (1_000 * ((ended.get(name)?.confirmed ?? 0) - (measured.get(name)?.confirmed ?? 0))) / ms,
    ),
    backlog: ended.get(name)?.missing ?? 0,
    pauseMs: Math.round(ended.get(name)?.pauseMs ?? 0),
    lost: drained.get(name)?.missing ?? 0,
  }))
  console.table(rows)
  console.log(`peak memory of a peer: ${Math.round(peakBytes / 2 ** 20)} MiB, watermark: ${watermark}`)
  for (const [name, { told }] of ended)
    for (const text of told.slice(0, 4)) console.log(`${name}: ${text.slice(0, 160)}`)
  return peakBytes < 2 ** 30 && rows.every(({ pauseMs, lost }) => lost === 0 && pauseMs <= pauseMsMax)
}
