#!/usr/bin/env node
/** Checks the Node version before any import, since an older Node would fail with a syntax error in a dependency. */
import fs from 'node:fs'
import module from 'node:module'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setFlagsFromString } from 'node:v8'

const usualModules = ['assert', 'child_process', 'crypto', 'fs/promises', 'https', 'readline', 'tty', 'zlib']

const [major = 0, minor = 0] = process.versions.node.split('.').map(Number)
if (major < 22 || (major === 22 && minor < 18)) {
  process.stderr.write(
    `grapevine needs Node 22.18 or newer, and this is ${process.version}: get one from https://nodejs.org\n`,
  )
  process.exitCode = 1
} else {
  // Node's own modules come precompiled only for V8's default flags, so they are loaded before the flags change.
  for (const name of usualModules) process.getBuiltinModule(name)
  // docs/reference/javascript-api.md explains these flags. They are set first, because the compile cache depends on
  // them. Without the first, a busy peer spends a quarter of its time in full collections. Without the second, every 64
  // MB of buffers cause a full collection, which takes a sixth of the time at 300,000 records per second.
  setFlagsFromString('--heap-growing-percent=60')
  if (major >= 24) setFlagsFromString('--external-memory-accounted-in-global-limit')
  if (process.argv[2] === 'up' || process.argv[2] === '__bench') {
    // By default, latency at a low rate is a third higher for the first minutes.
    setFlagsFromString('--invocation-count-for-maglev=50')
    setFlagsFromString('--minimum-invocations-after-ic-update=50')
    // By default, V8 recompiles during a burst. With a much higher count, a steady load stays in slow code for minutes.
    setFlagsFromString('--invocation-count-for-turbofan=8000')
    // Each sync occupies a thread of Node's pool. With the default of four, many queues wait in line for a slow disk.
    process.env.UV_THREADPOOL_SIZE ??= '32'
  }
  start().catch((error: unknown) => {
    console.error(error)
    process.exit(1)
  })
}

async function start(): Promise<void> {
  if (process.argv[2] === 'up') (await import('./process/young-generation.ts')).holdYoungGeneration()
  // The cache halves the CPU time of a start. It is valid for one set of V8 flags, so `up` has its own.
  const cache = cacheFolder()
  if (cache !== undefined) module.enableCompileCache(cache)
  await (await import('./program.ts')).run(process.argv.slice(2))
}

/**
 * Returns a private directory, because another account that can write to the cache can run its code in this process.
 *
 * The cache takes about 20 MB, often on the disk of the data directory. It must not block publishers there, so it needs
 * twice the largest default watermark. `limits` is not imported, because it would be loaded without the cache.
 */
function cacheFolder(): string | undefined {
  try {
    const { bavail, bsize, frsize = bsize } = fs.statfsSync(tmpdir())
    if (bavail * frsize < 512 * 2 ** 20) return undefined
    // Windows has no user ids, but gives each user a separate temporary directory.
    const user = process.getuid?.()
    const folder = join(tmpdir(), `grapevine-compile-cache-${user ?? 'user'}`)
    fs.mkdirSync(folder, { recursive: true, mode: 0o700 })
    const found = fs.lstatSync(folder)
    const isPrivate = user === undefined || (found.isDirectory() && found.uid === user && (found.mode & 0o077) === 0)
    return isPrivate ? folder : undefined
  } catch {
    // Without a temporary directory, the command only starts more slowly.
    return undefined
  }
}
