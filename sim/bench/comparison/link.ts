/** A site drains its backlog into a hub after an outage. The rate counts from the first message that the hub has. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Comparison, Turn } from '../compare.ts'
import { valuesOf } from '../payload.ts'
import { type LinkedSystem, linkedSystems } from '../systems/linked.ts'
import { rateFigure } from './served.ts'

const [messages, bytes] = [200_000, 256]
const stallMs = 60_000

export function linkComparison(): Comparison<string> {
  const systemOf = (name: string) => linkedSystems[name] as LinkedSystem
  return {
    name: 'link',
    title: `A site drains ${messages} random messages of ${bytes} B into its hub after an outage, one server on each side`,
    figures: [rateFigure('drained')],
    systems: Object.keys(linkedSystems),
    aims: [{ of: 'grapevine', figure: 'drained', to: 'jetstream-leaf', ratio: 2 }],
    isCold: true,
    about: systemOf,
    turn: (name) => measure(systemOf(name)),
  }
}

async function measure(system: LinkedSystem): Promise<Turn> {
  await using stack = new AsyncDisposableStack()
  const folder = stack.adopt(mkdtempSync(join(tmpdir(), 'grapevine-bench-')), (path) =>
    rmSync(path, { recursive: true, force: true }),
  )
  const { line, send, count } = await system.start(folder, stack)
  const reach = async (wanted: number) => {
    for (let [last, lastAt] = [0, performance.now()]; ; await sleep(25)) {
      const [stored, at] = [await count(), performance.now()]
      if (stored >= wanted) return { stored, at }
      if (stored > last) [last, lastAt] = [stored, at]
      if (at - lastAt > stallMs) throw new Error(`the hub has only ${stored} of ${wanted} messages`)
    }
  }
  await send(valuesOf(bytes, 1))
  await reach(1)
  // The confirmation of that message must arrive, or some systems would count it twice.
  await sleep(1_000)
  line.cut()
  await send(valuesOf(bytes, messages))
  const before = line.bytes
  line.restore()
  const [first, last] = [await reach(2), await reach(messages + 1)]
  const drained = (1_000 * (last.stored - first.stored)) / (last.at - first.at)
  return { figures: { drained }, beside: `${Math.round((line.bytes - before) / messages)} B on the wire for each` }
}
