import { setTimeout as sleep } from 'node:timers/promises'
import { type Command, Option } from 'commander'
import { GrapevineError } from '../../node/index.ts'
import { type Opened, type PlaceOptions, withPeer } from '../connect/open.ts'
import { duration, knownFolder } from '../options/argument.ts'
import { addPlaceOptions } from '../options/shared-options.ts'
import { table, write, writeJson } from '../output.ts'
import { aborted, stopSignal } from '../process/stop.ts'
import { ordered, takeSnapshot, viewsOf } from '../top/snapshot.ts'

interface TopOptions extends PlaceOptions {
  once?: boolean
  sort?: string[]
  every: number
}

const answerMs = 1_500

export function addTop(program: Command): void {
  addPlaceOptions(
    program.command('top').description('Watch the peers, topics, groups and queues of the cluster in the terminal.'),
    knownFolder,
  )
    .option('--once', 'print the tables once and exit. With --json, print the complete snapshot')
    .option('--sort <columns...>', 'with --once: sort the tables by these columns, as in `--sort SENT LAG`')
    .addOption(new Option('--every <duration>', 'the refresh interval').argParser(duration).default(1_000, '1s'))
    .action(top)
}

async function top(options: TopOptions): Promise<void> {
  const { once, every, json, sort = [] } = options
  if (!once && (json || !process.stdout.isTTY)) {
    const message = json
      ? '--json prints a single snapshot: add --once'
      : 'stdout is not a terminal: add --once to print the tables once'
    throw new GrapevineError('InvalidOption', message, { option: 'once' })
  }
  const act = async ({ peer }: Opened, stop: AbortSignal) => {
    if (once) {
      const before = await takeSnapshot(peer, answerMs)
      if (json) return writeJson(before)
      // Rates need two snapshots.
      await Promise.race([aborted(stop), sleep(every)])
      const views = viewsOf(await takeSnapshot(peer, answerMs), before)
      const columns = sort.map((head) => head.toUpperCase())
      const unknown = columns.find((head) => !views.some(({ heads }) => heads.includes(head)))
      if (unknown !== undefined)
        throw new GrapevineError('InvalidOption', `no table has a column ${unknown}`, { option: 'sort' })
      for (const view of views) {
        const column = view.heads.findIndex((head) => columns.includes(head))
        const rows = ordered(view, column < 0 ? view.sort : column, false).map((row) => row.map(({ text }) => text))
        await write(`${table(view.heads, rows)}\n`)
      }
      return
    }
    const { showScreen } = await import('../top/screen.ts')
    await showScreen({ takeSnapshot: () => takeSnapshot(peer, answerMs), everyMs: every, stop })
  }
  await withPeer(options, act, stopSignal(), !once)
}
