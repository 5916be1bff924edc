/**
 * Writes `one.tar.gz`, `two.tar.gz` and `three.tar.gz`: the directories of clusters of release 72fd9ca6, whose peers
 * were killed together. Run `node test/released/72fd9ca6/write.ts CHECKOUT [NAME…]`, where CHECKOUT is that release.
 */
import { execFileSync, spawnSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { until } from '../../helper/until.ts'
import { load } from '../56184942/uses.ts'
import { archiveNames, writeAll } from './archive.ts'
import { mesh, upTo, writerHost } from './scene.ts'

const [checkout = '', ...args] = process.argv.slice(2)

async function runAndDie(scratch: string, size: number): Promise<void> {
  const { createPeer } = await load(checkout, 'index')
  const addressAt = (port: number) => `/ip4/${writerHost}/tcp/${port}`
  const peers = []
  for (const at of upTo(size)) {
    const place = { data: join(scratch, 'cluster', `peer-${at}`), listen: [addressAt(14_720 + at)], name: `peer-${at}` }
    const others = { join: at === 0 ? [] : [addressAt(14_720)], linkListen: [addressAt(14_725 + at)] }
    peers.push(await createPeer({ ...place, ...others, mesh, discover: false, allowPush: [`${writerHost}:14730`] }))
  }
  for (const peer of peers) await until(async () => (await peer.peers()).length === size, 60_000)
  const startSite = (invite: string) =>
    createPeer({ data: join(scratch, 'site'), discover: false, listen: [], link: [invite] })
  const notes = await writeAll({ checkout, peer: peers[0], other: peers.at(-1), startSite })
  // This release shares the acknowledgements of durable subscriptions a second later.
  await sleep(2_000)
  const ids = peers.map(({ id }) => id)
  writeFileSync(join(scratch, 'cluster', 'notes.json'), JSON.stringify({ killedAt: Date.now(), ids, notes }))
  process.kill(process.pid, 'SIGKILL')
}

if (args[0] === '--cluster') await runAndDie(args[1], Number(args[2]))
else
  for (const name of args.length > 0 ? args : archiveNames) {
    const scratch = mkdtempSync(join(tmpdir(), 'released-'))
    mkdirSync(join(scratch, 'cluster'))
    const command = [import.meta.filename, checkout, '--cluster', scratch, `${archiveNames.indexOf(name) + 1}`]
    const { signal } = spawnSync(process.execPath, command, { stdio: 'inherit' })
    const packing = ['-czf', join(import.meta.dirname, `${name}.tar.gz`), '--exclude', 'reserve', '--exclude', 'LOG']
    if (signal === 'SIGKILL') execFileSync('tar', [...packing, '-C', scratch, 'cluster'])
    rmSync(scratch, { recursive: true })
    if (signal !== 'SIGKILL') throw new Error(`the cluster of ${name} has failed`)
  }
