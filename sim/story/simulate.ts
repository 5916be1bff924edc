/**
 * Runs an application's test, the story, on a simulated cluster. See docs/start/testing.md.
 *
 * `run.ts` runs one seed, and hands the story a `SimulatedWorld` with its `SimulatedPeer`s. `faults.ts` chooses the
 * faults. After a failure, `shrink.ts` reruns the story with fewer faults, and `failure.ts` words the result.
 */
import { awaitedElsewhere } from '../../node/base/tasks.ts'
import { checkFunction } from '../../node/base/validate.ts'
import { optionsOf, SimulationFailed } from './failure.ts'
import { isList } from './faults.ts'
import { type Settings, type SimulateOptions, settingsOf } from './options.ts'
import { clearReport, writeReport } from './report.ts'
import { isInsideStory, runStory, type Story, type StoryRun } from './run.ts'
import { shrinkStory } from './shrink.ts'
import type { SimulatedWorld } from './world.ts'

let last: Promise<unknown> = Promise.resolve()

/**
 * Starts a simulated cluster, and calls the test function `story` when the peers are connected. Until `story` ends,
 * timers and `Date` use virtual time throughout the Node process. Each seed and each step of shrinking calls `story`
 * again, with a new cluster. Resolves with the result of the last seed.
 *
 * Rejects with the story's error, or with `SimulationFailed` if `runs` is set or the story has played faults. Also
 * rejects with `InvalidOption`.
 */
export async function simulate<R, const N extends number = 3>(
  options: SimulateOptions<N>,
  story: (world: SimulatedWorld<N>) => Promise<R>,
): Promise<R> {
  if (isInsideStory()) throw new Error('a simulation cannot begin inside another: end that one first')
  const settings = settingsOf(options)
  checkFunction('story', story)
  const turn = last.then(() => runAll(settings, story as unknown as Story<R>))
  last = turn.catch(awaitedElsewhere)
  return turn
}

async function runAll<R>(settings: Settings, story: Story<R>): Promise<R> {
  const { report } = settings
  if (report !== undefined) clearReport(report)
  const found = await runSeeds(settings, story)
  const { run, note } = await shrunk(found, settings, story)
  const { seed, outcome } = run
  const faults = run.faults.playedMs > 0 ? run.faults.chosen : undefined
  if (report !== undefined) writeReport(report, run, optionsOf({ seed, faults }))
  if (outcome.status === 'fulfilled') return outcome.value
  if (settings.runs === undefined && faults === undefined) throw outcome.reason
  throw new SimulationFailed({ cause: outcome.reason, seed, faults, note, report })
}

/** Returns the first run that fails, or else the last run. */
async function runSeeds<R>(settings: Settings, story: Story<R>): Promise<StoryRun<R>> {
  const { seed: first, runs = 1 } = settings
  for (let done = 0; ; done++) {
    const seed = typeof first === 'number' ? first + done : first
    const run = await runStory({ ...settings, seed }, story)
    if (run.outcome.status === 'rejected') return run
    run.faults.checkPlayed()
    if (done + 1 === runs) return run
  }
}

/** A given list of faults is not shrunk, so that repeating a failure calls the story only once. */
async function shrunk<R>(
  run: StoryRun<R>,
  settings: Settings,
  story: Story<R>,
): Promise<{ run: StoryRun<R>; note?: string }> {
  const drawn = run.faults.chosen.length
  if (run.outcome.status === 'fulfilled' || drawn === 0 || isList(settings.faults)) return { run }
  const smallest = await shrinkStory(run, (faults) => runStory({ ...settings, seed: run.seed, faults }, story))
  if (smallest !== undefined)
    return { run: smallest, note: `with ${smallest.faults.chosen.length} of its ${drawn} random faults.` }
  return {
    run,
    note: 'only sometimes, so it was not shrunk. Create all state inside the story, and await no real I/O.',
  }
}
