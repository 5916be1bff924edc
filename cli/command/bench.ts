import { availableParallelism, cpus, loadavg, tmpdir } from 'node:os'
import { type Command, InvalidArgumentError } from 'commander'
import { limits } from '../../node/index.ts'
import { BenchFleet } from '../bench/fleet.ts'
import { type Disk, examineDisk, type Figures, measure, type Rate } from '../bench/measure.ts'
import { atLeastOne, size } from '../options/argument.ts'
import { byteText, countOf, note, table, write, writeJson } from '../output.ts'
import { aborted, stopSignal } from '../process/stop.ts'

interface BenchOptions {
  size: number
  peers: number
  seconds: number
  json?: boolean
}

/** The run takes about this many times `ms`: three full measurements, two shorter ones, and some time to catch up. */
const shares = 4
const warmUpMs = 2_500
const measureMsMin = 500
/** The overhead of a small record on disk, in bytes, rounded up. */
const headBytes = 50

export function addBench(program: Command): void {
  program
    .command('bench')
    .description(
      'Measure the throughput of this machine. Starts separate peers with their data in a temporary directory, and measures publishing, fan-out and a work queue. The peers form their own cluster on loopback and share the CPUs of this machine. The temporary directory is removed afterwards. The results depend on the speed of the disk, so set TMPDIR to a directory on the disk that will hold your data. Each result says when a record counted as finished, for example when it was synced to disk.',
    )
    .option('--size <size>', 'the size of each record in bytes', recordSize, 128)
    .option(
      '--peers <n>',
      'the number of peer processes. One peer publishes, and the other peers receive',
      severalPeers,
      3,
    )
    .option('--seconds <n>', 'the total duration', atLeastOne, 30)
    .option('--json', 'print the results as one JSON object')
    .action(bench)
}

function recordSize(text: string): number {
  const bytes = size(text)
  if (bytes <= limits.recordBytesMax) return bytes
  throw new InvalidArgumentError(`A record has at most ${limits.recordBytesMax} bytes.`)
}

function severalPeers(text: string): number {
  const count = atLeastOne(text)
  if (count > 1) return count
  throw new InvalidArgumentError('Give 2 or more: one publishes, the others receive.')
}

async function bench({ size, peers, seconds, json }: BenchOptions): Promise<void> {
  const end = performance.now() + seconds * 1_000
  const stop = stopSignal()
  const fleet = new BenchFleet()
  try {
    const disk = examineDisk(fleet.folder)
    // Reads the load before the benchmark's own peers add to it.
    const [load = 0] = loadavg()
    note(`starting ${peers} peers on loopback, with their data in ${tmpdir()}`)
    const measuring = fleet.start(peers).then(() => {
      const ms = Math.max(measureMsMin, (end - performance.now() - warmUpMs) / shares)
      note(`measuring for ${Math.round((ms * shares + warmUpMs) / 1_000)} s`)
      // Every peer stores every record. This limit leaves at least half of the disk free.
      const recordsMax = Math.ceil(disk.freeBytes / (8 * peers * (size + headBytes)))
      return measure(fleet, { size, ms, recordsMax })
    })
    const figures = await Promise.race([measuring, aborted(stop)])
    // The peers are killed next, which rejects a measurement that is still running.
    measuring.catch(() => undefined)
    if (figures === undefined) throw new Error('the benchmark was stopped before it finished')
    const machine = { cores: availableParallelism(), processor: cpus()[0]?.model ?? 'unknown', load }
    if (json) await writeJson({ size, peers, ...machine, disk, ...figures })
    else await write(`${tableOf(figures, size)}\n${aboutOf({ ...machine, disk, peers, size })}`)
  } finally {
    await fleet.end()
  }
}

function tableOf({ publish, publishInTurn, fanOut, queue }: Figures, size: number): string {
  const row = (what: string, rate: Rate, counted: string) => [
    what,
    rate.perSecond.toLocaleString('en'),
    `${byteText(rate.perSecond * size)}/s`,
    counted,
  ]
  return table(
    ['WHAT', 'RECORDS/S', 'VALUES', 'COUNTED WHEN'],
    [
      row('publish', publish, `synced to disk here and by ${countOf(publish.copies, 'other peer')}`),
      row('publish one by one', publishInTurn, `the same; ${publishInTurn.medianMs} ms each (median)`),
      row(`fan-out to ${fanOut.subscribers}`, fanOut, 'received, by all subscribers together'),
      row(`queue with ${countOf(queue.workers, 'worker')}`, queue, 'acknowledged, and another peer knows'),
    ],
  )
}

interface About {
  cores: number
  processor: string
  /** The load of the machine before the start. */
  load: number
  disk: Disk
  peers: number
  size: number
}

function aboutOf({ cores, processor, load, disk, peers, size }: About): string {
  const where = disk.isMemory
    ? `${tmpdir()} is in memory, so no disk was measured: set TMPDIR to a folder on one`
    : `A sync of ${tmpdir()} takes ${disk.syncMs} ms`
  const busy =
    load < cores / 2 ? '' : `Other programs were busy too (load ${load.toFixed(1)}), so the machine can do more.\n`
  return `${peers} peers shared ${cores} cores (${processor}), with values of ${size} bytes. ${where}.\n${busy}`
}
