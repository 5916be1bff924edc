/**
 * A group on an ordered log, whose members and leaders are killed and stopped while records are appended.
 * GRAPEVINE_SOAK=1 goes on for ten minutes.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import * as assert from 'uvu/assert'
import type { Peer } from '../../node/index.ts'
import { Neighbourhood, type PeerProcess } from '../helper/process.ts'
import { suite } from '../helper/suite.ts'
import { until } from '../helper/until.ts'

const test = suite('process')
const rounds = process.env.GRAPEVINE_SOAK === undefined ? 4 : 40
const keys = 12
const stoppedMs = 7_000

interface Handling {
  /** Partition and offset. */
  readonly id: string
  readonly key: string | undefined
  readonly offset: number
  readonly at: number
  /** How long the record had been in the log. */
  readonly waitedMs: number
  /** When `ack()` resolved. */
  ackedAt: number
}

/** Takes part through its peer, also when that is started again. */
async function work(client: () => Peer, handlings: Handling[], stop: AbortSignal): Promise<void> {
  while (!stop.aborted)
    try {
      const group = client().log<number>('events').group('work', { from: 'earliest' })
      for await (const record of group.consume({ concurrency: 10, signal: stop })) {
        const { id, key, offset, time } = record
        const now = Date.now()
        const handling = { id, key, offset, at: now, waitedMs: now - time, ackedAt: Number.POSITIVE_INFINITY }
        handlings.push(handling)
        // Its peer may be killed or stopped meanwhile.
        record.ack().then(
          () => {
            handling.ackedAt = Date.now()
          },
          () => undefined,
        )
      }
    } catch {
      await sleep(50)
    }
}

/** Appends until `stop`, through whichever peer is there. */
async function append(client: () => Peer, stop: AbortSignal): Promise<void> {
  for (let value = 0; !stop.aborted; value++) {
    const appended = client()
      .log<number>('events')
      .append(value, { key: `${value % keys}`, timeoutMs: 3_000 })
    await Promise.race([appended.catch(() => undefined), sleep(3_000)])
    await sleep(10)
  }
}

test(
  'a group handles each record while members and leaders are killed and stopped, and again only what was in work',
  async (tools) => {
    const here = new Neighbourhood(tools)
    const peers = await Promise.all([0, 1, 2, 3].map((number) => here.up(`${number}`)))
    const peerAt = (number: number) => peers[number % peers.length] as PeerProcess
    const log = () => peerAt(0).client.log('events', { partitions: 4 })
    await log().create()
    await until(
      async () => (await log().status()).state.every(({ voters }) => voters.length === 3),
      20_000,
      'three voters',
    )
    const handlings: Handling[] = []
    const [ended, drained] = [new AbortController(), new AbortController()]
    const workers = peers.map((_, number) => work(() => peerAt(number).client, handlings, drained.signal))
    let turn = 0
    const appenders = [0, 1, 2].map(() => append(() => peerAt(turn++).client, ended.signal))
    await until(() => handlings.length > 100, 20_000, 'work has begun')
    for (let round = 0; round < rounds; round++) {
      const leader = (await log().status()).state[0]?.leader
      const leading = Math.max(
        0,
        peers.findIndex(({ id }) => id === leader),
      )
      // In turn a member and the coordinator, each killed and stopped.
      const number = (leading + (round % 4 < 2 ? 1 : 0)) % peers.length
      const peer = peerAt(number)
      if (round % 2 === 0) {
        await peer.kill()
        await sleep(stoppedMs)
        peers[number] = await here.up(`${number}`)
      } else {
        process.kill(peer.pid, 'SIGSTOP')
        await sleep(stoppedMs)
        process.kill(peer.pid, 'SIGCONT')
      }
      await sleep(3_000)
    }
    ended.abort()
    await Promise.all(appenders)
    const status = () => log().group('work').status()
    await until(async () => (await status()).lag === 0, 30_000, 'everything is handled')
    drained.abort()
    await Promise.all(workers)

    const firsts = new Map<string, Handling>()
    const last = new Map<string | undefined, number>()
    const acked = new Map<string, number>()
    let late = 0
    for (const handling of handlings) {
      const { id, key, offset, at, ackedAt } = handling
      const before = acked.get(id) ?? Number.POSITIVE_INFINITY
      assert.ok(before === Number.POSITIVE_INFINITY || ackedAt === Number.POSITIVE_INFINITY, `${id} was done twice`)
      if (before < at) late++
      acked.set(id, Math.min(before, ackedAt))
      if (firsts.has(id)) continue
      firsts.set(id, handling)
      assert.ok(offset > (last.get(key) ?? -1), `${id} was handled after ${last.get(key)}, with the same key ${key}`)
      last.set(key, offset)
    }
    const records = (await log().status()).state.reduce((sum, { end }) => sum + end, 0)
    assert.is(firsts.size, records)
    // A record may be on its way from a peer to its program when the peer is stopped.
    assert.ok(late <= rounds, `${late} records were handled after others had acknowledged them`)
    const longest = Math.max(...[...firsts.values()].map(({ waitedMs }) => waitedMs))
    console.log(
      `${records} records, ${handlings.length - records} handled again, none waited for more than ${longest} ms`,
    )
  },
  { deadlineMs: 90_000 + rounds * 20_000 },
)

test.run()
