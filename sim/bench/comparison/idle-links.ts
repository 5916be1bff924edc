/** What idle links cost their hub. The sites are embedded in this process, each with as many links as it may have. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { createPeer, limits } from '../../../node/index.ts'
import type { Comparison, Turn } from '../compare.ts'
import { processUse } from '../process-use.ts'
import { linkedGrapevine, startHub, startPeer } from '../systems/linked.ts'

const links = 1_000
const flows = { in: ['queue:orders'], out: ['topic:prices'] }
const [settleMs, idleMs] = [30_000, 100_000]

export function idleLinksComparison(): Comparison<string> {
  return {
    name: 'idle-links',
    title: `${links} idle links, each with a queue in and a topic out`,
    figures: [
      { name: 'memory added', unit: ' MB', better: 'less' },
      { name: 'CPU of the hub', unit: ' %', better: 'less', digits: 1 },
      { name: 'traffic of a link', unit: ' B/s', better: 'less', digits: 1 },
    ],
    systems: ['grapevine'],
    aims: [
      { of: 'grapevine', figure: 'memory added', ratio: 300 },
      { of: 'grapevine', figure: 'traffic of a link', ratio: 20 },
    ],
    isCold: true,
    about: () => linkedGrapevine,
    turn: measure,
  }
}

async function measure(): Promise<Turn> {
  await using stack = new AsyncDisposableStack()
  const folder = stack.adopt(mkdtempSync(join(tmpdir(), 'grapevine-bench-')), (path) =>
    rmSync(path, { recursive: true, force: true }),
  )
  const { peer: hub, pid, line } = await startHub(folder, stack)
  const { invite } = await hub.links.invite('real', flows)
  await startPeer(join(folder, 'site'), stack, ['--link', invite])
  await sleep(settleMs)
  const before = line.bytes
  await sleep(idleMs)
  const [traffic, alone] = [(1_000 * (line.bytes - before)) / idleMs, processUse(pid)]

  const began = performance.now()
  for (let at = 0; at < links; ) {
    const site = stack.use(await createPeer({ data: join(folder, `site-${at}`), discover: false }))
    for (const end = Math.min(links, at + limits.meshLinkHubsMax); at < end; at++)
      await site.links.join((await hub.links.invite(`site-${at}`, flows)).invite)
  }
  const seconds = Math.round((performance.now() - began) / 1_000)
  await sleep(settleMs)
  const settled = processUse(pid)
  await sleep(settleMs)
  const idle = processUse(pid)
  const connected = (await hub.links.list()).filter(({ state }) => state === 'connected').length
  if (connected !== links + 1) throw new Error(`only ${connected} links are connected`)
  const figures = {
    'memory added': (idle.memoryBytes - alone.memoryBytes) / 1e6,
    'CPU of the hub': (100 * (idle.processorMs - settled.processorMs)) / (idle.at - settled.at),
    'traffic of a link': traffic,
  }
  return { figures, beside: `the links were invited and connected in ${seconds} s` }
}
