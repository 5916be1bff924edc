/** The entry point of `node sim/real/hosts/main.ts`. See docs/internals/contributing.md, "Hosts that fail". */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Command, InvalidArgumentError } from 'commander'
import type { Repeat } from './ledger.ts'
import { whyNoNetworks } from './network.ts'
import { type HostsResult, runHosts } from './run.ts'

const shownMax = 40

function whole(text: string): number {
  if (/^[1-9]\d*$/.test(text)) return Number(text)
  throw new InvalidArgumentError('Give a whole number from 1.')
}

interface Flags {
  messages: number
  rate: number
  fifo: boolean
  visibility: number
  every: number
  cut: number
  seed: number
}

async function run({ messages, rate, fifo, visibility, every, cut, seed }: Flags): Promise<void> {
  const reason = whyNoNetworks()
  if (reason !== undefined) program.error(reason)
  const undo: (() => unknown)[] = []
  const dir = () => {
    const folder = mkdtempSync(join(tmpdir(), 'grapevine-hosts-'))
    undo.push(() => rmSync(folder, { recursive: true, force: true }))
    return folder
  }
  const options = {
    messages,
    perSecond: rate,
    fifo,
    visibilityMs: visibility * 1_000,
    seed,
    everyMs: every * 1_000,
    cutMs: cut * 1_000,
  }
  try {
    const result = await runHosts(
      { ...options, onProgress: (line) => console.error(line) },
      { dir, use: (act) => undo.push(act) },
    )
    print(result)
    process.exitCode = result.violations.length > 0 ? 1 : 0
  } finally {
    for (const act of undo.reverse()) await act()
  }
}

function print({ accepted, handled, copies, repeats, violations, ledger, seconds }: HostsResult): void {
  const killed = ledger.faults.filter(({ kind }) => kind === 'killed').length
  const allowed = repeats.filter(({ wrong }) => wrong === undefined)
  const rows = [
    ['seconds', seconds],
    ['peers killed', killed],
    ['hosts cut off', ledger.faults.length - killed],
    ['messages accepted', accepted],
    ['messages handled', handled],
    ['left in the queue', ledger.left ?? '?'],
    ['sent twice, because an answer was lost', copies],
    ['handled twice, in flight when their host failed', allowed.length],
    ['violations', violations.length],
  ] as const
  for (const [what, count] of rows) console.log(`${what.padEnd(50)}${String(count).padStart(8)}`)
  list('Handled twice', allowed.map(reasonOf))
  list('Violations', violations)
  list(
    'Calls that failed',
    [...ledger.errors].map(([what, count]) => `${count} x ${what}`),
  )
}

function reasonOf({ id, first, again, fault }: Repeat): string {
  const inFlight = `in flight on ${first.host} when that was ${fault?.kind}`
  return `message ${id}: ${inFlight}; again on ${again.host} after ${((again.at - first.at) / 1_000).toFixed(1)} s`
}

function list(title: string, lines: readonly string[]): void {
  if (lines.length === 0) return
  console.log(`\n${title}:`)
  for (const line of lines.slice(0, shownMax)) console.log(`  ${line}`)
  if (lines.length > shownMax) console.log(`  … and ${lines.length - shownMax} more`)
}

for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) process.once(signal, () => process.exit(1))

const program = new Command('hosts')
  .description(
    'Send through SQS on one of three hosts and receive on the others, while each is cut off or killed in turn.',
  )
  .option('--messages <n>', 'how many to send', whole, 20_000)
  .option('--rate <n>', 'messages a second', whole, 200)
  .option('--fifo', 'a FIFO queue, with 80 message groups', false)
  .option('--visibility <seconds>', 'visibility timeout of the queue', whole, 10)
  .option('--every <seconds>', 'time between two faults', whole, 5)
  .option('--cut <seconds>', 'the longest time for which a host is cut off', whole, 4)
  .option('--seed <n>', 'of the faults', whole, 1)
  .action(run)

await program.parseAsync()
