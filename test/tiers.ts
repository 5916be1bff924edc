/**
 * Decides which test files a run of `test/run.ts` has, and in which order. `tiers.json` gives the tier of each file,
 * and the seconds that the file last took. A file that is not listed is in the tier `main`.
 */
import { globSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join, relative, resolve } from 'node:path'

export interface Selection {
  /** The longest come first, so that the end of the run does not wait for them alone. */
  files: string[]
  /** The files that run with no other file beside them. */
  alone: string[]
  /** Whether types, lint and unused code are checked too. */
  hasChecks: boolean
}

const table = join(import.meta.dirname, 'tiers.json')
export const tiers: Record<string, Record<string, number>> = JSON.parse(readFileSync(table, 'utf8'))

/** Nine processes with a fixed message rate fill two cores. Beside other files, they build up a growing backlog. */
const saturating = ['test/process/activemq-hosts.test.ts', 'test/process/pulsar-hosts.test.ts']

const tierOf = (path: string) => Object.keys(tiers).find((tier) => path in tiers[tier]) ?? 'main'
const secondsOf = (path: string) => tiers[tierOf(path)][path] ?? 0

/** A test that imports one of these, also through other files, starts whole peers, a simulated world or processes. */
const costly = [
  'node/peer/peer.ts',
  'node/index.ts',
  'node/network/host/host.ts',
  'sim/world/time.ts',
  'node:child_process',
]

function isQuick(root: string, path: string): boolean {
  const reached = new Set([path])
  for (const file of reached) {
    if (costly.includes(file)) return false
    if (!file.endsWith('.ts')) continue
    for (const [, to = ''] of readFileSync(join(root, file), 'utf8').matchAll(/^import (?!type )[^']*'([^']+)'/gm))
      reached.add(to.startsWith('.') ? join(dirname(file), to) : to)
  }
  return true
}

/** `args`: folders, files, tiers such as `--long`, `--all` or `--quick`. Throws if an argument selects no file. */
export function select(root: string, args: readonly string[]): Selection {
  if (args.length === 0) return select(root, ['--main'])
  const all = globSync('test/**/*.test.ts', { cwd: root }).sort()
  const isMeant = (arg: string, path: string) => {
    if (arg === '--quick') return tierOf(path) === 'main' && isQuick(root, path)
    return ['--all', `--${tierOf(path)}`].includes(arg) || `${path}/`.startsWith(`${relative(root, resolve(arg))}/`)
  }
  const files = args.flatMap((arg) => {
    const meant = all.filter((path) => isMeant(arg, path))
    if (meant.length === 0) throw new Error(`${arg} is neither a tier nor a path with tests: see docs/contributing.md`)
    return meant
  })
  return {
    files: [...new Set(files)].sort((a, b) => secondsOf(b) - secondsOf(a)),
    alone: saturating.filter((path) => files.includes(path)),
    hasChecks: args.some((arg) => ['--main', '--all', '--quick'].includes(arg)),
  }
}

export function saveDurations(seconds: ReadonlyMap<string, number>): void {
  for (const [path, each] of seconds) tiers[tierOf(path)][path] = Math.ceil(each)
  const sorted = Object.entries(tiers).map(([tier, files]) => [tier, Object.fromEntries(Object.entries(files).sort())])
  writeFileSync(table, `${JSON.stringify(Object.fromEntries(sorted), undefined, 2)}\n`)
}
