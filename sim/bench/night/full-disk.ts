/** Lets another program fill one disk, and then all three, while clients send and receive. */
import { statSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { canMount, FillableDisk } from '../../real/chaos/disk.ts'
import type { Tools } from '../../real/chaos/neighbourhood.ts'
import type { ClientName } from './clients.ts'
import { Cluster, names } from './cluster.ts'

const load = { perSecond: 100, inFlight: 200 }
const patienceMs = 90_000
const shortage = /low on disk|nearly full|disk is full|disk error|quota exceeded/i

/** Rejects with the step that did not happen. `log` gets a line for each step. */
export async function fillDisks(
  tools: Tools,
  clients: readonly ClientName[],
  log: (line: string) => void,
): Promise<void> {
  if (!canMount()) throw new Error('Small disks cannot be mounted: this needs Linux and root.')
  const cluster = new Cluster(tools)
  const reserves = () =>
    disks.map(({ folder }) => (statSync(join(folder, 'state/reserve')).size / 2 ** 20).toFixed(1)).join(', ')
  const disks = names.map((name) => new FillableDisk(cluster.neighbourhood.folderOf(name)))
  for (const disk of disks) tools.use(() => disk.close())
  await cluster.start(clients)
  let full: FillableDisk[] = []
  /** Waits until each client's report, together with all that it was told meanwhile, passes the check. */
  const step = async (what: string, holds: (sent: number, missing: number, told: string[]) => boolean) => {
    const [before, began] = [await cluster.report(), performance.now()]
    const told = new Map(clients.map((name) => [name, [...(before.get(name)?.told ?? [])]]))
    let last: ClientName | undefined
    for (const open = new Set(clients); open.size > 0; await sleep(250)) {
      // The other program takes all space that comes free.
      for (const disk of full) disk.fill(0)
      const reports = await cluster.report()
      for (const [name, { confirmed, missing, told: news }] of reports) {
        const all = [...new Set([...(told.get(name) ?? []), ...news])]
        told.set(name, all)
        if (holds(confirmed - (before.get(name)?.confirmed ?? 0), missing, all) && open.delete(name)) last = name
      }
      if (performance.now() - began < patienceMs) continue
      const states = [...open].map((name) => JSON.stringify({ name, ...reports.get(name), told: told.get(name) }))
      for (const peer of cluster.peers) states.push(`${peer.name}: ${peer.errors().slice(-2_000)}`)
      throw new Error(`not so: ${what} (reserves: ${reserves()} MiB)\n${states.join('\n')}`)
    }
    log(
      `${((performance.now() - began) / 1_000).toFixed(1).padStart(6)} s  ${what} (last: ${last}; reserves: ${reserves()} MiB)`,
    )
  }
  await cluster.report(() => load)
  await step('all clients send', (sent) => sent > 1_000)
  full = disks.slice(0, 1)
  await step('with one full disk, the other peers go on', (sent) => sent > 2_000)
  await cluster.report(() => ({ perSecond: 0 }))
  await step('with one full disk, all messages arrive', (_, missing) => missing === 0)
  await cluster.report(() => ({ ...load, isConsuming: false }))
  await step('a backlog grows', (_, missing) => missing > 2_000)
  full = disks
  await step('with three full disks, the publishers are told', (_, __, told) =>
    told.some((text) => shortage.test(text)),
  )
  await cluster.report(() => ({ isConsuming: true }))
  await step('with three full disks, the backlog drains', (_, missing) => missing === 0)
  full = []
  for (const disk of disks) disk.free()
  await step('with room again, the publishers go on', (sent) => sent > 1_000)
  await cluster.report(() => ({ perSecond: 0 }))
  await step('all messages arrive', (_, missing) => missing === 0)
}
