/**
 * Compares a topic of 30 real peers with plain gossipsub. The bytes are those of the loopback interface, with TCP,
 * encryption and all upkeep, so run it on Linux and on a quiet machine.
 */
import { readFileSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Consumption, Counted } from '../client.ts'
import { ClientPool } from '../client-pool.ts'
import type { Comparison, Turn } from '../compare.ts'
import { shareOf } from '../rounds.ts'
import type { SystemName } from '../systems/all.ts'

const [peers, publishers, doomed] = [30, 5, 6]
const [bytes, everyMs] = [256, 500]
/** The records of each publisher in each phase. */
const [warmUps, measured, duringOutage] = [20, 40, 10]
const settleMs = 3_000
const [afterKill, afterRestart] = ['received by survivors of a kill', 'received by killed peers after restart']

const numbers = (from: number, to: number) => Array.from({ length: to - from }, (_, at) => from + at)

export function crowdComparison(): Comparison {
  return {
    name: 'crowd',
    title: `${publishers} of ${peers} processes each publish ${bytes} B twice a second, and all subscribe. Then ${doomed} are killed, and restarted after ${publishers * duringOutage} more records`,
    figures: [
      { name: 'half within', unit: ' ms', better: 'less', digits: 1 },
      { name: '99 % within', unit: ' ms', better: 'less', digits: 1 },
      { name: 'bytes for a delivery', unit: ' B', better: 'less' },
      { name: afterKill, unit: ' %', better: 'more', digits: 1 },
      { name: afterRestart, unit: ' %', better: 'more', digits: 1 },
    ],
    systems: ['grapevine', 'gossipsub-signed'],
    aims: [],
    isCold: true,
    turn: crowdTurn,
  }
}

async function crowdTurn(system: SystemName): Promise<Turn> {
  await using pool = await ClientPool.start(system, peers, 'fan-out')
  await pool.askAll(() => ({ type: 'listen', timed: true }))
  await publish(pool, warmUps)
  const calm = await measureCalm(pool)

  // Gossipsub does not deliver to the publisher, so only the other peers count.
  const [survivors, killed] = [numbers(publishers, peers - doomed), numbers(peers - doomed, peers)]
  const before = await countOf(pool, survivors)
  for (const number of killed) pool.kill(number)
  await publish(pool, duringOutage)
  const survived = ((await countOf(pool, survivors)) - before) / survivors.length
  await Promise.all(killed.map((number) => pool.replace(number)))
  await Promise.all(killed.map((number) => pool.ask(number, { type: 'listen', isFromStart: true })))
  await sleep(settleMs)
  const recovered = (await countOf(pool, killed)) / killed.length
  const figures = {
    ...calm.figures,
    [afterKill]: (100 * survived) / (publishers * duringOutage),
    [afterRestart]: (100 * recovered) / (publishers * (warmUps + measured + duringOutage)),
  }
  return { ...calm, figures }
}

async function measureCalm(pool: ClientPool): Promise<Turn> {
  const readers = numbers(publishers, peers)
  const tell = () => Promise.all(readers.map((number) => pool.ask<Consumption>(number, { type: 'tell' })))
  const [before, bytesBefore] = [await tell(), loopbackBytes()]
  await publish(pool, measured)
  const sentBytes = loopbackBytes() - bytesBefore
  const delaysMs = (await tell()).flatMap(({ delaysMs }, at) => delaysMs.slice(before[at]?.delaysMs.length))
  const records = publishers * measured
  const figures = {
    'half within': shareOf(delaysMs, 0.5),
    '99 % within': shareOf(delaysMs, 0.99),
    'bytes for a delivery': sentBytes / (records * (peers - 1)),
  }
  const expected = records * readers.length
  return { figures, beside: `${delaysMs.length} of ${expected} came`, lost: 1 - delaysMs.length / expected }
}

/** The publishers take turns, so that their records do not compete for the processors. */
async function publish(pool: ClientPool, records: number): Promise<void> {
  const pace = async (number: number) => {
    await sleep((number * everyMs) / publishers)
    await pool.ask(number, { type: 'pace', payload: bytes, records, everyMs })
  }
  await Promise.all(numbers(0, publishers).map(pace))
  await sleep(settleMs)
}

async function countOf(pool: ClientPool, clients: readonly number[]): Promise<number> {
  const counts = await Promise.all(clients.map((number) => pool.ask<Counted>(number, { type: 'count' })))
  return counts.reduce((sum, { count }) => sum + count, 0)
}

function loopbackBytes(): number {
  return Number(readFileSync('/sys/class/net/lo/statistics/tx_bytes', 'utf8'))
}
