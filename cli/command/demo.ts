import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { resolve } from 'node:path'
import { clearLine, cursorTo } from 'node:readline'
import { type Command, Option } from 'commander'
import type { PeerProcess } from '../../sim/index.ts'
import { Demo, type DemoCounts } from '../demo/demo.ts'
import { atLeastOne, duration } from '../options/argument.ts'
import { note, paint, showsProgress, tell, writeJson } from '../output.ts'
import { openInBrowser } from '../process/browser.ts'
import { aborted, stopSignal } from '../process/stop.ts'

interface DemoOptions {
  peers: number
  seconds?: number
  killEvery: number
  open: boolean
  json?: boolean
}

/** How many peers start at the same time. With few cores, this is faster than starting all at once. */
const atOnce = 2
const tellEveryMs = 500
/** How long the demo waits at its end for records in flight and for the restart of a killed peer. */
const settleMs = 30_000

export function addDemo(program: Command): void {
  program
    .command('demo')
    .description(
      'Run a demo cluster in which a peer is killed every few seconds. The peers are real processes that exchange flight data.',
    )
    .option('--peers <n>', 'the number of peers', atLeastOne, 8)
    .option('--seconds <n>', 'exit after this many seconds (default: run until Ctrl-C)', atLeastOne)
    .addOption(
      new Option('--kill-every <duration>', 'how often a peer is killed').argParser(duration).default(4_000, '4s'),
    )
    .option('--no-open', 'do not open the web console in a browser')
    .option('--json', 'print the counts as JSON lines, and do not open a browser')
    .action(demo)
}

async function demo({ peers, seconds, killEvery, open: opens, json }: DemoOptions): Promise<void> {
  const stop = stopSignal()
  const { Neighbourhood } = await import('../../sim/index.ts')
  // The peers have another working directory, and TMPDIR may be relative.
  const folder = await mkdtemp(resolve(tmpdir(), 'grapevine-demo-'))
  const undo: (() => unknown)[] = [() => rm(folder, { recursive: true, force: true })]
  try {
    const here = new Neighbourhood({ dir: () => folder, use: (act) => undo.push(act) })
    const end = new AbortController()
    stop.addEventListener('abort', () => end.abort())
    // The peers have process groups of their own, so closing the terminal does not end them.
    process.once('SIGHUP', () => end.abort())
    process.stderr.on('error', () => end.abort())
    const shown = new Demo(here, killEvery, end.signal)
    const names = Array.from({ length: peers }, (_, i) => `peer-${i}`)
    if (!json) note(`Starting ${peers} peers, each in its own process…`)
    const started: PeerProcess[] = []
    for (let at = 0; at < peers && !stop.aborted; at += atOnce)
      started.push(...(await Promise.all(names.slice(at, at + atOnce).map((name) => shown.start(name)))))
    const [first] = started
    if (first === undefined || stop.aborted) return
    if (!json) introduce(first, opens)
    const began = Date.now()
    const timer = seconds === undefined ? undefined : setTimeout(() => end.abort(), seconds * 1_000)
    undo.push(() => clearTimeout(timer))
    const telling = setInterval(() => {
      // Only writing can fail, and the summary then fails with the same error.
      told(shown.counts, Date.now() - began, json).catch(() => end.abort())
    }, tellEveryMs)
    undo.push(() => clearInterval(telling))
    await Promise.race([shown.play(first), aborted(stop)])
    await shown.settle(settleMs)
    clearInterval(telling)
    await sum(shown.counts, Date.now() - began, json)
  } finally {
    for (const act of undo.reverse()) await act()
  }
}

function introduce(first: PeerProcess, opens: boolean): void {
  const [{ page }] = first.events as unknown as [{ page: string }]
  note(
    'The peers exchange flight records. A record is confirmed when it is on two disks, and delivered when two readers have received it.',
  )
  note(`The web console of the first peer, which is never killed: ${paint('cyan', page)}`)
  if (opens && process.stderr.isTTY) openInBrowser(page).catch((error: unknown) => note(String(error)))
}

async function told(counts: DemoCounts, ms: number, json = false): Promise<void> {
  if (json) await writeJson({ event: 'counts', ms, ...counts })
  else if (showsProgress()) {
    cursorTo(process.stderr, 0)
    process.stderr.write(lineOf(counts, ms, 'in flight'))
    clearLine(process.stderr, 1)
  }
}

async function sum(counts: DemoCounts, ms: number, json = false): Promise<void> {
  const { missing: lost, ...rest } = counts
  if (json) await writeJson({ event: 'done', ms, ...rest, lost })
  else {
    if (showsProgress()) process.stderr.write('\n')
    tell(paint(lost === 0 ? 'green' : 'red', lineOf(counts, ms, 'lost')))
  }
  if (lost > 0) process.exitCode = 1
}

function lineOf({ peers, kills, confirmed, delivered, missing }: DemoCounts, ms: number, what: string): string {
  const figures = [`${peers} peers running`, `${kills} killed`, `confirmed ${confirmed}`, `delivered ${delivered}`]
  return `${Math.round(ms / 1_000)} s: ${figures.join(', ')}, ${what === 'lost' ? `lost ${missing}` : `${missing} ${what}`}`
}
