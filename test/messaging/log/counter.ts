/**
 * Clients that count up registers by compare-and-set, and a judge that sees each version only once and misses none that
 * a client was told of. There are several registers, so that changes of a lost leader are not soon replaced by others.
 */
import type { Register } from '../../../node/messaging/log/state/registers.ts'
import type { Cluster } from './cluster.ts'

const names = ['a', 'b', 'c', 'd', 'e', 'f']

export class Counter {
  readonly #cluster: Cluster
  /** The value of each version, by the name of the register. */
  readonly #seen = new Map(names.map((name) => [name, new Map<number, string>()]))
  confirmed = 0

  constructor(cluster: Cluster) {
    this.#cluster = cluster
  }

  /** Values are numbers and who set them, as in `7 by x3`. */
  async run(times: number): Promise<void> {
    const one = async (client: string) => {
      const known = new Map<string, Register | undefined>()
      for (let turn = 0; turn < times; turn++) {
        const name = this.#cluster.random.pick(names)
        const before = known.get(name)
        const value = Buffer.from(`${numberIn(before) + 1} by ${client}${turn}`)
        const register = await this.#ask({ name, expect: before?.version ?? 0, value })
        known.set(name, register)
        if (register !== undefined && Buffer.compare(register.value, value) === 0) this.confirmed++
      }
    }
    await Promise.all(['x', 'y', 'z'].map(one))
  }

  async #ask(request: { name: string; expect: number; value: Uint8Array }): Promise<Register | undefined> {
    const { machines, random } = this.#cluster
    let answer: { register: Register | undefined } | undefined
    while (answer === undefined) {
      const { partition, run } = random.pick(machines)
      if (partition !== undefined && run !== undefined && !run.dead && !run.paused)
        partition.setRegister(request, (register) => {
          if (run.dead || random.chance(0.1)) return
          this.#see(request.name, register)
          answer ??= { register }
        })
      await new Promise<void>((resolve) => void this.#cluster.time.set(resolve, random.pick([5, 30, 200])))
    }
    return answer.register
  }

  #see(name: string, register: Register | undefined): void {
    const seen = this.#seen.get(name)
    if (register === undefined || seen === undefined) return
    const { version, value } = register
    const text = Buffer.from(value).toString()
    const known = seen.get(version) ?? text
    if (known !== text) this.#cluster.wrong.push(`version ${version} of register ${name} is ${known} and ${text}`)
    seen.set(version, text)
  }

  conclude(): void {
    const { wrong, machines } = this.#cluster
    for (const [name, seen] of this.#seen) {
      const last = Math.max(0, ...seen.keys())
      for (const { partition } of machines) this.#see(name, partition?.stored.registers.committed(name))
      const there = Math.max(0, ...machines.map(({ partition }) => versionIn(partition, name)))
      if (there < last) wrong.push(`a client was told of version ${last} of register ${name}, which has only ${there}`)
      const values = [...seen].sort(([a], [b]) => a - b).map(([, value]) => value)
      for (const [i, value] of values.entries())
        if (i > 0 && Number.parseInt(value, 10) <= Number.parseInt(values[i - 1] ?? '', 10))
          wrong.push(`register ${name} was ${values[i - 1]}, then ${value}`)
    }
  }
}

function versionIn(partition: Cluster['machines'][number]['partition'], name: string): number {
  return partition?.stored.registers.committed(name)?.version ?? 0
}

function numberIn(register: Register | undefined): number {
  return register === undefined ? 0 : Number.parseInt(Buffer.from(register.value).toString(), 10)
}
