import { setTimeout as sleep } from 'node:timers/promises'
import { ClientPool } from '../client-pool.ts'
import type { Comparison, Turn } from '../compare.ts'
import { medianOf } from '../rounds.ts'
import type { SystemName } from '../systems/all.ts'

const bytes = 256
const times = 3
const growth = 10
/**
 * The wait before each measurement. The host of a virtual machine reclaims unused memory within this time, so all
 * systems start under the same conditions.
 */
const coldMs = 3_000

const scan = 'read through'
const [short, long] = ['short', 'long']

export interface OpeningWorkload {
  /** The number of records in the longer of the two logs. */
  records: number
}

export const openingWorkload: OpeningWorkload = { records: 2_000_000 }

export function openingComparison({ records }: OpeningWorkload): Comparison {
  const counts = [records / growth, records].map((count) => Math.round(count).toLocaleString('en'))
  return {
    name: 'opening',
    title: `Opening a peer with ${counts.join(' (short) and ')} (long) records of ${bytes} B on disk`,
    figures: [
      { name: scan, unit: ' MB/s', better: 'more' },
      { name: long, unit: ' ms', better: 'less', digits: 1 },
      { name: short, unit: ' ms', better: 'less', digits: 1 },
    ],
    systems: ['grapevine', 'file'],
    aims: [
      { of: 'grapevine', figure: scan, to: 'file', ratio: 0.5 },
      { of: 'grapevine', figure: long, to: 'grapevine', toFigure: short, ratio: 1.2 },
    ],
    async turn(system) {
      const shorter = await opened(system, Math.round(records / growth))
      const longer = await opened(system, records)
      return turnOf(shorter, longer)
    },
  }
}

interface Taken {
  bytes: number
  ms: number
  /** The time to open without index files, which makes the peer read the whole topic. */
  bareMs: number
}

async function opened(system: SystemName, records: number): Promise<Taken> {
  await using pool = await ClientPool.start(system, 1, 'publish')
  await pool.ask(0, { type: 'send', payload: bytes, records, distinct: 1_000 })
  let onDisk = 0
  const openedMs = async (bare: boolean) => {
    const each: number[] = []
    for (let i = 0; i < times; i++) {
      onDisk = await pool.ask<number>(0, { type: 'leave', bare })
      await sleep(coldMs)
      each.push(await pool.replace(0))
    }
    return medianOf(each)
  }
  const ms = await openedMs(false)
  return { ms, bareMs: await openedMs(true), bytes: onDisk }
}

function turnOf(shorter: Taken, longer: Taken): Turn {
  const rate = (longer.bytes - shorter.bytes) / 1e6 / ((longer.bareMs - shorter.bareMs) / 1000)
  return {
    figures: { [scan]: rate, [long]: longer.ms, [short]: shorter.ms },
    beside: `${Math.round(longer.bytes / 1e6)} MB read through in ${longer.bareMs.toFixed(0)} ms`,
  }
}
