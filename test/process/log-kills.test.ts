/**
 * A bank on an ordered log, whose leader is killed or stopped again and again. Each transfer is appended only if nothing
 * came after what its bank clerk had seen. GRAPEVINE_SOAK=1 goes on for ten minutes.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import * as assert from 'uvu/assert'
import { isError, type Peer } from '../../node/index.ts'
import { Neighbourhood } from '../helper/process.ts'
import { suite } from '../helper/suite.ts'
import { until } from '../helper/until.ts'
import { misordered, type TimedAppend } from '../messaging/log/linear.ts'

const test = suite('process')
const [rounds, everyMs] = process.env.GRAPEVINE_SOAK === undefined ? [2, 3_000] : [120, 5_000]
const accounts = 5
const firstBalance = 100

interface Transfer {
  id: string
  from: number
  to: number
  amount: number
}

type Attempt = TimedAppend & { id: string; outcome: 'appended' | 'refused' | 'unknown' }

function apply(balances: number[], { from, to, amount }: Transfer): void {
  balances[from] = (balances[from] as number) - amount
  balances[to] = (balances[to] as number) + amount
}

/** Transfers money until `isOver`, through whichever peer is there. */
async function work(clerk: number, client: () => Peer, attempts: Attempt[], isOver: () => boolean): Promise<void> {
  const seen: Transfer[] = []
  const balances = Array<number>(accounts).fill(firstBalance)
  for (let number = 0; !isOver(); number++) {
    try {
      const log = client().log<Transfer>('bank')
      const end = (await log.status()).state[0]?.end ?? 0
      if (end > seen.length)
        for await (const { value } of log.read({ from: seen.length, signal: AbortSignal.timeout(2_000) })) {
          apply(balances, value)
          if (seen.push(value) >= end) break
        }
      if (seen.length < end) continue
      const from = balances.indexOf(Math.max(...balances))
      const transfer = { id: `${clerk}/${number}`, from, to: (from + 1 + clerk) % accounts, amount: 1 + (number % 50) }
      const attempt: Attempt = {
        id: transfer.id,
        beganAt: performance.now(),
        endedAt: Number.POSITIVE_INFINITY,
        offset: -1,
        outcome: 'unknown',
      }
      attempts.push(attempt)
      const expect = seen.length === 0 ? null : seen.length - 1
      attempt.outcome = await log.append(transfer, { expect, timeoutMs: 10_000 }).then(
        ({ offset }) => {
          attempt.offset = offset
          return 'appended'
        },
        (error) => (isError(error, 'Conflict') ? 'refused' : 'unknown'),
      )
      if (attempt.outcome !== 'unknown') attempt.endedAt = performance.now()
    } catch {
      await sleep(50)
    }
  }
}

test(
  'no money is lost or made while leaders are killed and stopped, and appends are linearizable',
  async (tools) => {
    const here = new Neighbourhood(tools)
    const peers = await Promise.all([0, 1, 2].map((number) => here.up(`${number}`)))
    const clientOf = (number: number) => peers[number % peers.length]?.client as Peer
    await clientOf(0).log('bank').create()
    const voters = async () => (await clientOf(0).log('bank').status()).state[0]?.voters.length
    await until(async () => (await voters()) === 3, 20_000, 'three voters')
    const attempts: Attempt[] = []
    let isOver = false
    const clerks = peers.map((_, clerk) => {
      let turn = clerk
      return work(
        clerk,
        () => clientOf(turn++),
        attempts,
        () => isOver,
      )
    })
    for (let round = 0; round < rounds; round++) {
      await sleep(everyMs)
      const states = await Promise.all(
        peers.map((peer) =>
          peer.client
            .log('bank')
            .status()
            .then(
              ({ state }) => state[0],
              () => undefined,
            ),
        ),
      )
      const newest = states.filter((state) => state !== undefined).sort((a, b) => b.term - a.term)[0]
      const ids = await Promise.all(peers.map(({ client }) => client.id))
      const leader = Math.max(0, ids.indexOf(newest?.leader ?? (ids[0] as never)))
      const peer = peers[leader] as (typeof peers)[number]
      if (round % 2 === 0) {
        await peer.kill()
        peers[leader] = await here.up(`${leader}`)
      } else {
        process.kill(peer.pid, 'SIGSTOP')
        await sleep(everyMs)
        process.kill(peer.pid, 'SIGCONT')
      }
    }
    await sleep(1_000)
    isOver = true
    await Promise.all(clerks)

    const end = (await clientOf(0).log('bank').status()).state[0]?.end ?? 0
    const logs = await Promise.all(
      peers.map(async ({ client }) => {
        const all: Transfer[] = []
        for await (const { value } of client.log<Transfer>('bank').read({ from: 'earliest' }))
          if (all.push(value) >= end) break
        return all
      }),
    )
    const [all = []] = logs
    for (const other of logs) assert.equal(other, all)
    const balances = Array<number>(accounts).fill(firstBalance)
    for (const transfer of all) {
      apply(balances, transfer)
      assert.ok(Math.min(...balances) >= 0, `${transfer.id} overdraws an account`)
    }
    assert.is(
      balances.reduce((sum, each) => sum + each),
      accounts * firstBalance,
    )
    const places = new Map(all.map(({ id }, offset) => [id, offset]))
    assert.is(places.size, all.length, 'each is there once')
    for (const attempt of attempts) {
      const offset = places.get(attempt.id)
      if (attempt.outcome === 'appended') assert.is(offset, attempt.offset)
      if (attempt.outcome === 'refused') assert.is(offset, undefined, `${attempt.id} was refused`)
      if (attempt.outcome === 'unknown') attempt.offset = offset ?? -1
    }
    const appended = attempts.filter(({ offset }) => offset >= 0)
    assert.is(misordered(appended), undefined)
    const answers = appended
      .map(({ endedAt }) => endedAt)
      .filter(Number.isFinite)
      .sort((a, b) => a - b)
    const longest = Math.max(...answers.map((at, i) => at - (answers[i - 1] ?? at)))
    console.log(
      `${all.length} transfers, ${attempts.filter(({ outcome }) => outcome === 'refused').length} refused, none for ${Math.round(longest)} ms at most`,
    )
  },
  { deadlineMs: 60_000 + rounds * 20_000 },
)

test.run()
