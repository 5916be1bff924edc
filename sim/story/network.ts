/** The partitions, cuts and slow links that a story sets itself. They last until `heal`, whatever faults play. */
import type { SimulatedMachines } from '../fault/machines.ts'
import type { Cut, End } from '../fault/target.ts'
import type { Recorder } from '../report/recorder.ts'
import type { Fault } from '../report/recording.ts'
import type { LinkQuality } from '../world/network.ts'

export class StoryNetwork {
  readonly #machines: SimulatedMachines
  readonly #recorder: Recorder | undefined
  /** The side of the network partition that each peer is on, by peer name. */
  #sides = new Map<string, number>()
  readonly #cuts = new Set<string>()
  readonly #qualities = new Map<string, Partial<LinkQuality>>()
  /** The functions that end the report's bars, by what the bars show. */
  readonly #bars = new Map<string, End[]>()

  constructor(machines: SimulatedMachines, recorder: Recorder | undefined) {
    this.#machines = machines
    this.#recorder = recorder
  }

  get isWhole(): boolean {
    return this.#sides.size === 0 && this.#cuts.size === 0
  }

  partition(sides: readonly string[][], all: readonly string[]): void {
    this.#sides = new Map(sides.flatMap((names, side) => names.map((name) => [name, side])))
    this.#recut()
    const splits = sides.map((a, side) => ({
      a,
      b: all.filter((name) => (this.#sides.get(name) ?? sides.length) > side),
    }))
    const faults = splits
      .filter(({ b }) => b.length > 0)
      .map((split): Fault => ({ kind: 'partition', shape: 'subset', ...split }))
    this.#show('partition', faults)
  }

  cut(from: string, to: string, isOneWay: boolean): void {
    this.#cuts.add(linkOf(from, to))
    if (!isOneWay) this.#cuts.add(linkOf(to, from))
    this.#recut()
    const shape = isOneWay ? 'oneway' : 'subset'
    this.#show(`cut ${shape} ${linkOf(from, to)}`, [{ kind: 'partition', shape, a: [from], b: [to] }])
  }

  link(a: string, b: string, quality: Partial<LinkQuality>): void {
    this.#qualities.set(linkOf(a, b), quality)
    this.#qualities.set(linkOf(b, a), quality)
    this.#machines.slow(this.#qualityOf)
    this.#show(`link ${[a, b].sort()}`, [{ kind: 'delay', from: [a, b], to: [a, b], quality }])
  }

  heal(): void {
    this.#sides = new Map()
    this.#cuts.clear()
    this.#qualities.clear()
    this.#recut()
    for (const subject of this.#bars.keys()) this.#show(subject, [])
  }

  readonly #qualityOf = (from: string, to: string) => this.#qualities.get(linkOf(from, to))

  readonly #isCut: Cut = (from, to) => this.#sides.get(from) !== this.#sides.get(to) || this.#cuts.has(linkOf(from, to))

  /** The machines keep a set of cuts, so adding the same cut again only makes the connections look at it anew. */
  #recut(): void {
    this.#machines.cut(this.#isCut)
  }

  /** Replaces the bars about `subject` in the report. */
  #show(subject: string, faults: readonly Fault[]): void {
    const recorder = this.#recorder
    if (recorder === undefined) return
    for (const end of this.#bars.get(subject) ?? []) end()
    this.#bars.set(
      subject,
      faults.map((fault) => recorder.fault(fault)),
    )
  }
}

function linkOf(from: string, to: string): string {
  return `${from} ${to}`
}
