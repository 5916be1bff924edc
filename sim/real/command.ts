/** How a child process runs the `grapevine` command. */
import { extname, join } from 'node:path'

/** The test runner bundles the source into this folder, because a bundled peer starts several times faster. */
const bundled = process.env.GRAPEVINE_TEST_PACKAGE

export const commandScript: string = bundled
  ? join(bundled, 'cli/main.js')
  : join(import.meta.dirname, `../../cli/main${extname(import.meta.url)}`)

/**
 * Returns the environment for a separate compile cache. `up`, the other commands and other programs run with different
 * V8 flags. In a shared cache, they would keep invalidating each other's compiled code.
 */
export function compileCacheOf(command: string | undefined): Readonly<Record<string, string>> {
  const folder = process.env.NODE_COMPILE_CACHE
  return folder ? { NODE_COMPILE_CACHE: `${folder}-${command === 'up' ? 'up' : 'command'}` } : {}
}
