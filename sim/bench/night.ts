/**
 * Puts three peers through a bad night, with clients of all protocols. Usage: `node sim/bench/night.ts
 * overload|full-disk|soak [MINUTES] [CLIENT,...]`. See docs/reference/performance.md, "Overload".
 */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Tools } from '../real/chaos/neighbourhood.ts'
import { type ClientName, clients } from './night/clients.ts'
import { fillDisks } from './night/full-disk.ts'
import { overload } from './night/overload.ts'
import { soak } from './night/soak.ts'

const [scene, minutes, chosen] = process.argv.slice(2)
const names = (chosen?.split(',') ?? Object.keys(clients)) as ClientName[]
const folder = mkdtempSync(join(tmpdir(), 'grapevine-night-'))
const undos: (() => unknown)[] = []
const tools: Tools = { dir: () => mkdtempSync(join(folder, 'run-')), use: (undo) => undos.unshift(undo) }
try {
  if (scene === 'full-disk') await fillDisks(tools, names, console.log)
  else if (scene === 'overload')
    process.exitCode = (await overload(tools, names, 60_000 * Number(minutes ?? 10))) ? 0 : 1
  else if (scene === 'soak') process.exitCode = (await soak(tools, names, 60_000 * Number(minutes ?? 120))) ? 0 : 1
  else throw new Error('Give overload, full-disk or soak.')
} finally {
  for (const undo of undos) await undo()
  rmSync(folder, { recursive: true, force: true })
}
