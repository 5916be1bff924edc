/**
 * Decides which test files a run of `test/run.ts` has, and in which order. `tiers.json` gives the tier of each file,
 * and the seconds that the file last took. A file that is not listed is in the tier `main`. A file with
 * `test.release` is listed twice: `release` has those tests, and its other tier has the rest.
 */
import { globSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join, relative, resolve } from 'node:path'

/** The tests of `test.release`, the other tests, or both. */
export type Part = 'release' | 'short' | 'whole'

export interface Selection {
  files: string[]
  /** Which tests of each file run. */
  parts: Map<string, Part>
  /** The files that run with no other file beside them. */
  alone: string[]
  /** The other files, by process. The longest come first, so that the end of the run does not wait for them alone. */
  batches: string[][]
  /** Whether types, lint and unused code are checked too. */
  hasChecks: boolean
}

const table = join(import.meta.dirname, 'tiers.json')
export const tiers: Record<string, Record<string, number>> = JSON.parse(readFileSync(table, 'utf8'))

/** Their processes fill two cores. Beside other files, they build up a growing backlog, or their logins time out. */
const saturating = [
  'test/gateway/pulsar-admin/limits.test.ts',
  'test/gateway/pulsar-admin/pairs.test.ts',
  'test/process/activemq-hosts.test.ts',
  'test/process/pulsar-hosts.test.ts',
  'test/released/import.test.ts',
  'test/released/upgrade.test.ts',
  'test/pack.test.ts',
]
/** These files fill two cores only with their tests for a release. */
const saturatingInRelease = ['test/client/jms/java.test.ts']

const tierOf = (path: string) => Object.keys(tiers).find((tier) => path in tiers[tier]) ?? 'main'
export const isSplit = (path: string) => path in tiers.release && tierOf(path) !== 'release'
const durationsOf = (path: string, part: Part) => tiers[part === 'release' ? part : tierOf(path)]

/** A test that imports one of these, also through other files, starts whole peers, a simulated world or processes. */
const costly = [
  'node/peer/peer.ts',
  'node/index.ts',
  'node/network/host/host.ts',
  'sim/world/time.ts',
  'node:child_process',
]

/** Returns the file and all that it imports, directly or through files that match `isFollowed`. */
function* importsOf(root: string, path: string, isFollowed: RegExp): Iterable<{ file: string; text: string }> {
  const reached = new Set([path])
  for (const file of reached) {
    const text = isFollowed.test(file) ? readFileSync(join(root, file), 'utf8') : ''
    yield { file, text }
    for (const [, to = ''] of text.matchAll(/^import (?!type )[^']*'([^']+)'/gm))
      reached.add(to.startsWith('.') ? join(dirname(file), to) : to)
  }
}

const isQuick = (root: string, path: string) =>
  !importsOf(root, path, /\.ts$/).some(({ file }) => costly.includes(file))

/** In these folders, loading and compiling the code takes about as long as the tests of a file. */
const sharingFolder = /^test\/(base|storage|network|cluster|messaging|broker|gateway|peer|cli|sim)\//
/** Code that measures the memory of its process, or changes that process for good. */
const needsOwnProcess = /memoryUsage|setFlagsFromString|TracerProvider|^Object\.assign\(limits/m
/** Each process compiles the peer anew, so a long run has longer batches instead of more. */
const batchSecondsMaxOf = (runSeconds: number) => Math.max(90, runSeconds / 30)

/** Neighbours in a folder share a process. The same selection always gives the same batches. */
function batchesOf(root: string, files: string[], parts: Selection['parts']): string[][] {
  const seconds = (batch: string[]) =>
    batch.reduce((sum, path) => sum + (durationsOf(path, parts.get(path))[path] ?? 0), 0)
  const batchSecondsMax = batchSecondsMaxOf(seconds(files))
  const keyOf = (path: string) => {
    const [folder] = path.match(sharingFolder) ?? []
    return folder && !importsOf(root, path, /^test\/.*\.ts$/).some(({ text }) => needsOwnProcess.test(text))
      ? `${folder} ${parts.get(path)}`
      : path
  }
  const batches: string[][] = []
  for (const [first, ...others] of Map.groupBy(files, keyOf).values()) {
    batches.push([first])
    for (const path of others)
      if (seconds([...batches.at(-1), path]) > batchSecondsMax) batches.push([path])
      else batches.at(-1).push(path)
  }
  return batches.sort((a, b) => seconds(b) - seconds(a))
}

function partOf(arg: string, path: string): Part {
  if (arg === '--release') return isSplit(path) ? 'release' : 'whole'
  return arg.startsWith('--') && arg !== '--all' ? 'short' : 'whole'
}

/** `args`: folders, files, tiers such as `--long`, `--all` or `--quick`. Throws if an argument selects no file. */
export function select(root: string, args: readonly string[]): Selection {
  if (args.length === 0) return select(root, ['--main'])
  const all = globSync('test/**/*.test.ts', { cwd: root }).sort()
  const isMeant = (arg: string, path: string) => {
    if (arg === '--release') return path in tiers.release
    if (arg === '--quick') return tierOf(path) === 'main' && isQuick(root, path)
    return ['--all', `--${tierOf(path)}`].includes(arg) || `${path}/`.startsWith(`${relative(root, resolve(arg))}/`)
  }
  const parts = new Map<string, Part>()
  for (const arg of args) {
    const meant = all.filter((path) => isMeant(arg, path))
    if (meant.length === 0)
      throw new Error(`${arg} is neither a tier nor a path with tests: see docs/internals/contributing.md`)
    for (const path of meant) {
      const part = partOf(arg, path)
      parts.set(path, (parts.get(path) ?? part) === part ? part : 'whole')
    }
  }
  const files = [...parts.keys()].sort()
  const isAlone = (path: string) =>
    saturating.includes(path) || (saturatingInRelease.includes(path) && parts.get(path) !== 'short')
  const others = files.filter((path) => !isAlone(path))
  return {
    files,
    parts,
    batches: batchesOf(root, others, parts),
    alone: files.filter(isAlone),
    hasChecks: args.some((arg) => ['--main', '--all', '--quick'].includes(arg)),
  }
}

export function saveDurations(durations: readonly { name: string; ms: number }[], parts: Selection['parts']): void {
  for (const { name, ms } of durations)
    if (!isSplit(name) || parts.get(name) !== 'whole') durationsOf(name, parts.get(name))[name] = Math.ceil(ms / 1000)
  const sorted = Object.entries(tiers).map(([tier, files]) => [tier, Object.fromEntries(Object.entries(files).sort())])
  writeFileSync(table, `${JSON.stringify(Object.fromEntries(sorted), undefined, 2)}\n`)
}
