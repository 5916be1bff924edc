/** One run of a story, with one seed. */
import { AsyncLocalStorage } from 'node:async_hooks'
import { Recorder } from '../report/recorder.ts'
import type { Recording } from '../report/recording.ts'
import { nextTurn } from '../world/time.ts'
import { World } from '../world/world.ts'
import { StoryFaults } from './faults.ts'
import { isolateImports } from './imports.ts'
import { TimeLimit } from './limit.ts'
import type { Settings } from './options.ts'
import { catchRejections } from './rejections.ts'
import { SimulatedWorld } from './world.ts'

export type Story<R, N extends number = number> = (world: SimulatedWorld<N>) => Promise<R>

export interface StoryRun<R> {
  seed: number | string
  faults: StoryFaults
  outcome: PromiseSettledResult<R>
  trace: string
  /** Exists only if the settings ask for a report. */
  recording: Recording | undefined
}

const running = new AsyncLocalStorage<World>()

export function isInsideStory(): boolean {
  return running.getStore() !== undefined
}

/** A failure of the story is an outcome. Rejects only if the settings' signal is aborted. */
export async function runStory<R>(settings: Settings, story: Story<R>): Promise<StoryRun<R>> {
  const { seed, network, endpoints, startMs, signal } = settings
  signal?.throwIfAborted()
  const world = new World({ seed, quality: network, endpoints, startMs })
  const recorder = settings.report === undefined ? undefined : new Recorder(world)
  const faults = new StoryFaults(seed, settings.faults)
  const fail = (error: unknown) => world.fail(error ?? new Error(`a promise was rejected with ${error}`))
  const onAbort = () => fail(signal?.reason)
  const releases = [() => signal?.removeEventListener('abort', onAbort)]
  const tell = async () => {
    releases.push(isolateImports(world))
    const limit = new TimeLimit(world.time, settings.limitMs, fail)
    const simulated = new SimulatedWorld({ world, faults, recorder, limit, fail })
    for (const options of settings.peers) await simulated.addPeer(options)
    await simulated.connected()
    return story(simulated)
  }
  releases.push(catchRejections(() => running.getStore() === world, fail))
  signal?.addEventListener('abort', onAbort)
  const [outcome] = await Promise.allSettled([running.run(world, () => world.run(tell))])
  // Node reports the last rejections of the run only after this turn.
  await new Promise<void>(nextTurn)
  for (const release of releases) release()
  signal?.throwIfAborted()
  return { seed, faults, outcome, trace: world.trace.digest(), recording: recorder?.recording() }
}
