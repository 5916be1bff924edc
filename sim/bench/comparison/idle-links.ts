/** What idle links cost their hub. This process dials for all sites, with the product's own connection. */
import { randomBytes } from 'node:crypto'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { LinkConnection } from '../../../node/broker/link/connection.ts'
import { decodeLinkInvite } from '../../../node/broker/link/entries.ts'
import { dialLink } from '../../../node/network/host/link-host.ts'
import { systemClock } from '../../../node/network/host/system.ts'
import { systemNetwork } from '../../../node/network/host/system-network.ts'
import type { Comparison, Turn } from '../compare.ts'
import { processUse } from '../process-use.ts'
import { linkedGrapevine, startHub, startPeer } from '../systems/linked.ts'

const links = 1_000
const flows = { in: ['queue:orders'], out: ['topic:prices'] }
const [settleMs, idleMs] = [30_000, 100_000]

export function idleLinksComparison(): Comparison<string> {
  return {
    name: 'idle-links',
    title: `${links} idle links, each with a queue in and a topic out, and then one real site`,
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
  for (let at = 0; at < links; at++) {
    const connection = await dial((await hub.links.invite(`site-${at}`, flows)).invite)
    stack.defer(() => connection.end('the benchmark has ended'))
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

async function dial(invite: string): Promise<LinkConnection> {
  const { link, ticket, addresses, ...terms } = decodeLinkInvite(invite)
  const host = { ports: { clock: systemClock, network: systemNetwork }, seed: randomBytes(32) }
  const socket = await dialLink(host, addresses, AbortSignal.timeout(60_000))
  const admitted = Promise.withResolvers<undefined>()
  const onFrame = () => void admitted.resolve(undefined)
  const connection = new LinkConnection(socket, systemClock, 'site', { isExpecting: () => false, onFrame })
  connection.send({ type: 'hello', link, ticket, mesh: randomBytes(12).toString('base64url') })
  await Promise.race([admitted.promise, connection.ended])
  connection.send({ type: 'accepted', in: terms.in, out: terms.out })
  return connection
}
