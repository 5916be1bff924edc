/** Checkouts of the releases, from the history of this clone. */
import { execFileSync } from 'node:child_process'
import { existsSync, mkdtempSync, readFileSync, renameSync, rmSync, symlinkSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'

type Release = 'a641435' | '98695bed' | '56184942' | 'e58665c8' | '72fd9ca6'

export const lastRelease: Release = '72fd9ca6'

const root = join(import.meta.dirname, '../..')

/** A folder with the release and its dependencies, or the reason why there is none. Test files of a run share it. */
export function releasedCheckout(commit: Release): { path: string } | { missing: string } {
  const parent = process.env.GRAPEVINE_TEST_SHARED ?? temporaryFolder()
  const path = join(parent, commit)
  if (existsSync(path)) return { path }
  const unfinished = mkdtempSync(`${path}-`)
  try {
    const archive = execFileSync('git', ['archive', commit], { cwd: root, maxBuffer: 2 ** 28, stdio: 'pipe' })
    execFileSync('tar', ['-x', '-C', unfinished], { input: archive })
  } catch {
    return { missing: `the history of this clone does not have ${commit}` }
  }
  try {
    install(commit, unfinished)
  } catch (error) {
    const [reason] = String((error as { stderr?: Buffer }).stderr).split('\n')
    return { missing: `the dependencies of ${commit} cannot be installed: ${reason}` }
  }
  try {
    renameSync(unfinished, path)
  } catch (error) {
    // Another test file may have been quicker.
    if (!existsSync(path)) throw error
  }
  return { path }
}

function temporaryFolder(): string {
  const path = mkdtempSync(join(tmpdir(), 'grapevine-released-'))
  process.once('exit', () => rmSync(path, { recursive: true, force: true }))
  return path
}

/** Only the benchmarks of a release load these packages. */
const unused = { '98695bed': ['node_modules/mqtt-packet'] }

/** Uses our own `node_modules` as long as it has every package of the release in the same version. */
function install(commit: Release, path: string): void {
  const ours = packagesOf(root)
  const isSame = Object.entries(packagesOf(path)).every(
    ([name, { version }]) => !name || unused[commit]?.includes(name) || ours[name]?.version === version,
  )
  if (isSame) {
    symlinkSync(join(root, 'node_modules'), join(path, 'node_modules'))
    return
  }
  // Later releases bundle their libraries, and list them as `devDependencies`.
  const omitted = commit === 'a641435' ? ['--omit=dev'] : []
  const args = ['ci', ...omitted, '--ignore-scripts', '--no-audit', '--no-fund', '--prefer-offline']
  execFileSync('npm', args, { cwd: path, stdio: 'pipe' })
}

function packagesOf(path: string): Record<string, { version: string }> {
  return JSON.parse(readFileSync(join(path, 'package-lock.json'), 'utf8')).packages
}
