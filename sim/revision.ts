/** Identifies the code under test: the git commit, with a note if files are modified, or else the package version. */
import { execFile } from 'node:child_process'
import { extname } from 'node:path'
import { promisify } from 'node:util'
import { version } from '../node/index.ts'

const run = promisify(execFile)

/** Resolves with the commit or the version of Grapevine's code. */
export async function revision(): Promise<string> {
  // Do not ask git in a built package, which may be installed inside the repository of another project.
  if (extname(import.meta.url) === '.js') return version
  const git = async (...args: string[]) => (await run('git', args, { cwd: import.meta.dirname })).stdout.trim()
  try {
    const commit = await git('rev-parse', '--short', 'HEAD')
    const changed = (await git('status', '--porcelain', '--untracked-files=no')) !== ''
    return changed ? `${commit} and changes` : commit
  } catch {
    // Without git or a repository, the version identifies the code.
    return version
  }
}
