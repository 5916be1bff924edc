/** Compares a drawn spread with what a tracer saw. */
import type { Page } from 'playwright-core'

export interface Step {
  peer: string
  from: string
  way: string
}

/** One line for each peer that got the record: the peer, its sender, the way and the hops. */
export function linesOf(steps: readonly Step[]): string[] {
  const hopsOf = (peer: string): number => {
    const step = steps.find((each) => each.peer === peer)
    return step === undefined ? 0 : 1 + hopsOf(step.from)
  }
  return steps.map(({ peer, from, way }) => `${peer} ${from} ${way} ${hopsOf(peer)}`).sort()
}

export function drawnLines(page: Page): Promise<string[]> {
  return page
    .locator('circle[data-from]')
    .evaluateAll((dots) =>
      dots.map(({ dataset: { peer, from, way, hops } }) => `${peer} ${from} ${way} ${hops}`).sort(),
    )
}

/** Counts the peers whose dots are filled at this moment of the animation. */
export function filledDots(page: Page): Promise<number> {
  return page
    .locator('circle[data-from]')
    .evaluateAll((dots) => dots.filter((dot) => Number(getComputedStyle(dot).fillOpacity) > 0.99).length)
}
