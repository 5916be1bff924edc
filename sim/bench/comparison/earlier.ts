/** Sets the checkout in GRAPEVINE_BEFORE beside this one, in every comparison that both have. */
import { existsSync } from 'node:fs'
import { resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import { type Aim, aboutOf, type Comparison } from '../compare.ts'
import type { Extent } from '../saved-results.ts'
import { checkouts, versionAt } from '../systems/package.ts'

const before = 'grapevine-before'
const worseShareMax = 0.1

export async function withEarlier(comparison: Comparison<string>, extent: Extent): Promise<Comparison<string>> {
  const { name, systems, figures } = comparison
  const [checkout, [ours]] = [checkouts[before], systems]
  if (!checkout || ours === undefined) return comparison
  const noWorse = figures
    .filter((figure) => !comparison.aims.some((aim) => aim.to === before && aim.figure === figure.name))
    .map(({ name: figure, better }): Aim<string> => {
      return { of: ours, to: before, figure, ratio: 1 + (better === 'more' ? -worseShareMax : worseShareMax) }
    })
  const aims = [...comparison.aims, ...noWorse]
  if (systems.includes(before)) return { ...comparison, aims }
  // These clients embed their peers, so the earlier checkout must run its own copy of the comparison.
  const earlier = (await comparisonsIn(checkout, extent)).find((each) => each.name === name)
  if (!earlier?.systems.includes(ours)) return comparison
  return {
    ...comparison,
    aims,
    systems: [...systems, before],
    about: async (system) =>
      system === before
        ? { ...(await aboutOf(comparison, ours)), version: () => versionAt(checkout) }
        : aboutOf(comparison, system),
    turn: (system) => (system === before ? earlier.turn(ours) : comparison.turn(system)),
  }
}

async function comparisonsIn(checkout: string, extent: Extent): Promise<Comparison<string>[]> {
  const path = resolve(checkout, 'sim/bench/comparison/all.ts')
  return existsSync(path) ? (await import(pathToFileURL(path).href)).comparisonsOf(extent) : []
}
