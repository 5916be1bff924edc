/**
 * Keeps the loading of modules from changing a run. A peer loads some of its code on demand, such as that of
 * definitions and schemas, but only in the first run of a process. So virtual time stands still meanwhile, and a module
 * that draws a random number as it loads gets the number from a stream of its own.
 */
import { AsyncLocalStorage } from 'node:async_hooks'
import { channel } from 'node:diagnostics_channel'
import { Rng } from '../world/random.ts'
import { realNow } from '../world/time.ts'
import type { World } from '../world/world.ts'

/** A module can await a timer at its top level, and then needs virtual time to go on. */
const loadMsMax = 10_000

const starts = channel('tracing:module.import:start')
const ends = channel('tracing:module.import:asyncEnd')
const loading = new AsyncLocalStorage<unknown>()

/** Call this inside the running world, which later restores `Math.random`. Returns a function that stops watching. */
export function isolateImports(world: World): () => void {
  const deadlines = new Map<unknown, number>()
  const onStart = (load: unknown) => deadlines.set(load, realNow() + loadMsMax)
  const onEnd = (load: unknown) => deadlines.delete(load)
  world.isHeld = () => deadlines.size > 0 && realNow() < Math.max(...deadlines.values())
  const seeded = Math.random
  const apart = new Rng(`${world.seed}/imports`)
  Math.random = () => (loading.getStore() === undefined ? seeded() : apart.float())
  starts.bindStore(loading)
  starts.subscribe(onStart)
  ends.subscribe(onEnd)
  return () => {
    starts.unbindStore(loading)
    starts.unsubscribe(onStart)
    ends.unsubscribe(onEnd)
  }
}
