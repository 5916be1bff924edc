import { execFileSync } from 'node:child_process'

/** Evicts files from the page cache, so that the next read comes from disk. Requires GNU `dd`. */
export function dropFromCache(files: readonly string[]): void {
  for (const file of files) {
    try {
      execFileSync('dd', [`if=${file}`, 'iflag=nocache', 'count=0'], { stdio: 'ignore' })
    } catch {
      // Only GNU dd can drop the cache. Elsewhere, the files stay cached.
      return
    }
  }
}
