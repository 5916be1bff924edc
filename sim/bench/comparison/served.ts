/** Comparisons in which the clients of another broker connect to that broker, and to the built package. */
import { tmpdir } from 'node:os'
import { type Brokers, type CommandsIn, withBrokers } from '../brokers.ts'
import type { Comparison, Figure, Turn } from '../compare.ts'
import { flushedText, flushesOf } from '../flushes.ts'
import { checkouts, versionAt } from '../systems/package.ts'
import { servingPeers } from '../systems/serving-peers.ts'
import type { About } from '../systems/system.ts'

export interface Served extends Omit<About, 'client'> {
  start: CommandsIn
}

export interface ServedSystems {
  client: string
  /** What the client needs, if that is not installed. */
  missing?: string | undefined
  systems: Record<string, Served>
}

export interface ServedOptions extends ServedSystems, Pick<Comparison<string>, 'name' | 'title' | 'figures' | 'aims'> {
  measure(brokers: Brokers): Promise<Turn['figures']>
}

const memory: Figure = { name: 'peak memory', unit: ' MiB', better: 'less' }

export const rateFigure = (name: string): Figure => ({ name, unit: '/s', better: 'more' })

/** The geometric mean, so that the ratio of two means is the mean of the ratios. */
export function meanOf(rates: readonly number[]): number {
  return rates.reduce((product, rate) => product * rate ** (1 / rates.length), 1)
}

export function servedPeers(protocol: string, count: number, name: keyof typeof checkouts = 'grapevine'): Served {
  return {
    durability: count === 1 ? 'synced before it confirms' : `synced by two of ${count} peers before they confirm`,
    needs: 'a built checkout in GRAPEVINE_BEFORE',
    version: () => versionAt(checkouts[name]),
    start: (folder) => servingPeers(protocol, folder, count, checkouts[name]),
  }
}

/** This checkout and the earlier one. */
export function bothVersions(protocol: string, count = 1): Record<string, Served> {
  return {
    grapevine: servedPeers(protocol, count),
    'grapevine-before': servedPeers(protocol, count, 'grapevine-before'),
  }
}

/** Marks a system as not installed if its client is `missing`. */
export function lacking(missing: string | undefined): Partial<About> {
  return missing === undefined ? {} : { needs: missing, version: () => undefined }
}

export function servedComparison({ client, missing, systems, measure, ...rest }: ServedOptions): Comparison<string> {
  return {
    ...rest,
    figures: [...rest.figures, memory],
    systems: Object.keys(systems),
    about: (name) => ({ ...(systems[name] as Served), client, ...lacking(missing) }),
    // Each turn has new servers, so an earlier turn would warm up nothing.
    isCold: true,
    turn: (name) =>
      withBrokers((systems[name] as Served).start, async (brokers) => {
        const flushes = flushesOf(tmpdir())
        const figures = await measure(brokers)
        const seconds = (brokers.total('processorMs') / 1_000).toFixed(1)
        return {
          figures: { ...figures, [memory.name]: brokers.total('peakBytes') / brokers.ports.length / 2 ** 20 },
          beside: `${seconds} s of the servers' CPU, ${flushedText(tmpdir(), flushes)}`,
        }
      }),
  }
}
