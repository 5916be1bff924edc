/** The options of `simulate()`, and their validation. */
import { resolve } from 'node:path'
import { types } from 'node:util'
import { z } from 'zod'
import { checkObject, checkOptions, checkSignal, invalidOption } from '../../node/base/validate.ts'
import type { PeerOptions } from '../../node/index.ts'
import type { LinkQuality } from '../world/network.ts'
import type { SimulatedEndpoint } from '../world/web.ts'
import { checkFaults, type FaultChoice } from './faults.ts'

/** Options of one simulated peer and its machine. */
export interface SimulatedPeerOptions
  extends Pick<
    PeerOptions,
    | 'production'
    | 'keep'
    | 'allowPush'
    | 'expectPeers'
    | 'neverAlone'
    | 'neverDrop'
    | 'carry'
    | 'role'
    | 'retention'
    | 'confirmTimeoutMs'
  > {
  /** The peer's name. Default: `p0`, `p1`, … */
  name?: string
  /** The name of the peer's cluster. Peers with different names meet only through links. Default: one cluster. */
  cluster?: string
  /** If true, the peer accepts links, as with the option `linkListen`. */
  isHub?: boolean
  /** If true, the peer keeps its data only in memory, so a crash loses all of it. */
  ephemeral?: boolean
  /** Peers with the same machine know when one of them is down. Default: each peer has a machine of its own. */
  machine?: string
  /** The offset of the peer's clock in ms, and its drift in ms per second. Both default to 0. */
  skewMs?: number
  driftPerMille?: number
}

/** The options of `simulate()`. */
export interface SimulateOptions<N extends number> {
  /** The number of peers, or a list with the options of each peer. Default: 3. */
  peers?: N | readonly SimulatedPeerOptions[]
  /** The seed that determines every random choice. Default: 1. */
  seed?: number | string
  /** Runs the story with this many seeds, counting up from `seed`, until one fails. Default: 1. */
  runs?: number
  /**
   * The faults of `world.playFaults()`: the kinds to draw from, or the exact list that a failure has printed. Kinds
   * that destroy data are refused. Default: `kill`, `power`, `pause`, `partition`, `reset`, `halfopen` and `delay`, but
   * no crash of an ephemeral peer.
   */
  faults?: FaultChoice
  /** The path of an HTML file for the report of the failed run, or else of the last run. */
  report?: string
  /** The date at which the peers start: a `Date`, an ISO 8601 text or ms since 1970. Default: 2023-11-14T22:13:20Z. */
  start?: Date | string | number
  /** The quality of each link, in each direction. Default: 5 ms delay, up to 20 ms jitter, 10 MB/s. */
  network?: Partial<LinkQuality>
  /** The HTTP servers for `Queue.push`, by host name. A peer without its own `allowPush` may call all of them. */
  endpoints?: Readonly<Record<string, SimulatedEndpoint>>
  /**
   * A run fails after this much virtual time, in ms. Default: ten minutes, which start again after each `sleep`,
   * `playFaults` or `until` for which the story allows more than a minute.
   */
  limitMs?: number
  /** Ends the simulation, and gives the real timers back. Pass the signal that your test runner aborts on a timeout. */
  signal?: AbortSignal
}

/** The checked options, with their defaults. */
export interface Settings {
  peers: readonly SimulatedPeerOptions[]
  seed: number | string
  runs: number | undefined
  faults: FaultChoice | undefined
  report: string | undefined
  startMs: number | undefined
  network: Partial<LinkQuality>
  endpoints: Readonly<Record<string, SimulatedEndpoint>> | undefined
  limitMs: number | undefined
  signal: AbortSignal | undefined
}

const latestStartMs = Date.UTC(2200, 0)
const positive = z.union([z.number().positive(), z.literal(Number.POSITIVE_INFINITY)])
const isoDate = z.union([z.iso.date(), z.iso.datetime({ offset: true })])

const known = z.strictObject({
  peers: z
    .union([z.int().min(1), z.array(z.object({})).min(1)])
    .optional()
    .describe('takes a number from 1, or a list with the options of at least one peer'),
  seed: z.union([z.number(), z.string()]).optional().describe('takes a number or a text'),
  runs: z.int().min(1).optional().describe('takes a whole number from 1'),
  faults: z.array(z.unknown()).optional().describe("takes a list of kinds, such as ['kill'], or a list of faults"),
  report: z.string().min(1).optional().describe('takes the path of a file'),
  start: z
    .union([z.number(), isoDate.transform(Date.parse), z.preprocess(msOfDate, z.number())])
    .pipe(z.int().min(0).max(latestStartMs))
    .optional()
    .describe("takes a date from 1970 to 2200: a Date, ms, or a text such as '2027-03-01T02:00:00Z'"),
  network: z.object({}).optional().describe('takes an object'),
  endpoints: z.record(z.string(), z.object({})).optional().describe('takes an endpoint for each host name'),
  limitMs: positive.optional().describe('takes a time in ms above 0'),
  signal: z.unknown().optional(),
})

const knownQuality = z.strictObject({
  delayMs: z.number().min(0).optional().describe('takes a time in ms from 0'),
  jitterMs: z.number().min(0).optional().describe('takes a time in ms from 0'),
  bytesPerSecond: positive.optional().describe('takes a number above 0'),
  loss: z.number().min(0).lt(1).optional().describe('takes a fraction from 0 to below 1'),
})

/** Throws `InvalidOption`. */
export function settingsOf(options: SimulateOptions<number>): Settings {
  checkObject('options', options)
  const { start: startMs } = checkOptions(known, options)
  const { peers = 3, seed = 1, runs, faults, report, network = {}, endpoints, limitMs, signal } = options
  checkOptions(knownQuality, network, { parent: 'network' })
  checkSignal(signal)
  checkFaults(faults ?? [])
  if (runs !== undefined && typeof seed !== 'number') throw invalidOption('runs', 'needs a `seed` that is a number')
  return {
    peers: typeof peers === 'number' ? Array.from({ length: peers }, () => ({})) : peers,
    seed,
    runs,
    faults,
    report: report === undefined ? undefined : resolve(report),
    startMs,
    network,
    endpoints,
    limitMs,
    signal,
  }
}

/** `instanceof` would fail while another simulation has replaced `Date`. */
function msOfDate(given: unknown): unknown {
  return types.isDate(given) ? given.getTime() : undefined
}
