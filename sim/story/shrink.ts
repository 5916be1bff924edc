/** Finds few faults with which a story still fails in the same way. */
import type { FaultEvent } from '../fault/kinds.ts'
import { fewer } from '../shrink.ts'
import { Rng } from '../world/random.ts'
import { signatureOf } from './failure.ts'
import type { StoryRun } from './run.ts'

const runsMax = 150
/** A person can follow this many faults, so it is worth many runs to get there. */
const faultsWanted = 3

/** Returns whether the story still fails with these faults, which then become the faults that are left. */
type Trial = (faults: FaultEvent[]) => Promise<boolean>
type Rerun<R> = (faults: readonly FaultEvent[]) => Promise<StoryRun<R>>

/** Returns undefined if the story does not fail in the same way with the same faults. */
export async function shrinkStory<R>(failed: StoryRun<R>, rerun: Rerun<R>): Promise<StoryRun<R> | undefined> {
  const wanted = failureOf(failed)
  const tried = new Set<string>()
  let smallest = failed
  const fails: Trial = async (faults) => {
    const key = JSON.stringify(faults)
    if (tried.has(key) || tried.size >= runsMax) return false
    tried.add(key)
    const run = await rerun(faults)
    if (failureOf(run) !== wanted) return false
    smallest = run
    return true
  }
  const left = () => smallest.faults.chosen
  if (!(await fails(left()))) return undefined
  await removeLast(left, fails)
  await removeFaults(left, fails)
  const random = new Rng(`${failed.seed}/shrink`)
  for (let tries = 0; left().length > faultsWanted && tries < runsMax; tries++)
    if (await fails(earlierSample(left(), random))) await removeFaults(left, fails)
  return smallest
}

/** Bisects for the last fault that matters. This step is the cheapest, because it leaves the earlier events alone. */
async function removeLast(left: () => FaultEvent[], fails: Trial): Promise<void> {
  for (let least = 0; least < left().length; ) {
    const count = Math.floor((least + left().length) / 2)
    if (!(await fails(left().slice(0, count)))) least = count + 1
  }
}

async function removeFaults(left: () => FaultEvent[], fails: Trial): Promise<void> {
  for (let before = Number.POSITIVE_INFINITY; left().length < before; ) {
    before = left().length
    await fewer(left, fails)
  }
}

/**
 * Some faults remain only because they delay the work until another fault hits it. Without them, that fault must come
 * earlier.
 */
function earlierSample(faults: readonly FaultEvent[], random: Rng): FaultEvent[] {
  return random
    .sample(faults, faultsWanted)
    .map((fault) => ({ ...fault, at: Math.floor(fault.at * random.float()) }))
    .sort((a, b) => a.at - b.at)
}

function failureOf({ outcome }: StoryRun<unknown>): string | undefined {
  return outcome.status === 'rejected' ? signatureOf(outcome.reason) : undefined
}
