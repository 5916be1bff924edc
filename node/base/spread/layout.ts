/** Places a tree on rings around its root, one ring for each hop. Each leaf gets the same angle, so no lines cross. */
import type { Branch, Tree } from './tree.ts'

export type Point = [x: number, y: number]

/** The angle at the top that stays free for the rings' labels. */
const gap = 0.4

export class Rings {
  readonly count: number
  readonly #reach: Point
  readonly #centre: Point
  readonly #angles = new Map<Branch, number>()

  /** `reach` is half the width and half the height of the outermost ring. */
  constructor(tree: Tree, reach: Point, centre: Point = [0, 0]) {
    this.#centre = centre
    this.#reach = reach
    this.count = Math.max(1, ...tree.map(({ depth }) => depth))
    const leaves = tree.filter(({ children }) => children.length === 0)
    const turn = leaves.length === 1 ? Math.PI : 2 * Math.PI - gap
    for (const [at, leaf] of leaves.entries()) this.#angles.set(leaf, gap / 2 + (turn * (at + 0.5)) / leaves.length)
    for (const branch of tree.toReversed()) {
      const [first] = branch.children
      const last = branch.children.at(-1)
      if (first && last) this.#angles.set(branch, (this.#angleOf(first) + this.#angleOf(last)) / 2)
    }
  }

  /** Inner rings are further apart than outer rings, because they have less room for their peers. */
  radiiOf(depth: number): Point {
    const share = (depth / this.count) ** 0.8
    return [share * this.#reach[0], share * this.#reach[1]]
  }

  placeOf(branch: Branch): Point {
    return this.#point(this.#angleOf(branch), branch.depth)
  }

  /** Returns the SVG path from a branch's parent. It bends around the centre instead of cutting across the rings. */
  curveTo(branch: Branch): string {
    const { parent = branch, depth } = branch
    const end = this.#angleOf(branch)
    const start = depth === 1 ? end : this.#angleOf(parent)
    const swing = 0.3 * (end - start) ** 2
    const bends = [this.#point(start, depth - 0.5 + swing / 2), this.#point(end, depth - 0.5 + swing / 2)]
    return `M${this.placeOf(parent)}C${bends.join(' ')} ${this.placeOf(branch)}`
  }

  #angleOf(branch: Branch): number {
    return this.#angles.get(branch) ?? 0
  }

  #point(angle: number, depth: number): Point {
    const [x, y] = this.radiiOf(depth)
    return [Math.round(this.#centre[0] + x * Math.sin(angle)), Math.round(this.#centre[1] - y * Math.cos(angle))]
  }
}
