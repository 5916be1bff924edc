/** Runs the given test files one after the other. They share the loaded and compiled code of this process. */
import { once } from 'node:events'
import { pathToFileURL } from 'node:url'
import * as assert from 'uvu/assert'
import { limits } from '../../node/base/limits.ts'

// As in uvu's own command, `run()` only queues a suite, and `exec()` runs the queue.
globalThis.UVU_DEFER = 1
const { exec } = await import('uvu')
const { beginFile } = await import('./suite.ts')
const usual = { ...limits }

for (const path of process.argv.slice(2)) {
  beginFile(path)
  globalThis.UVU_QUEUE = [[path]]
  await import(pathToFileURL(path).href)
  await exec()
  // The runner gives the remaining files a new process.
  if (process.exitCode) break
  // Whatever a file leaves running fails that file, as in a process of its own.
  await once(process, 'beforeExit')
  await new Promise(setImmediate)
  assert.equal({ ...limits }, usual, `${path} must restore the limits that it changes`)
}
