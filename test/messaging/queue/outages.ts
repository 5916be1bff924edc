/**
 * Peers that are cut off for some seconds or killed, in turn, while they share a queue with `keepInFlight`: `node
 * test/messaging/queue/outages.ts [SEED=1] [RUNS=1]`. Judges that no record comes again before its visibility timeout is over.
 */
import type { SendOptions } from '../../../node/index.ts'
import { type SimulatedPeer, simulate } from '../../../sim/index.ts'

const visibilityMs = 10_000
const lanes = 80
const everyMs = 5_000
/** A program may get a record somewhat after its time has begun. */
const earlyMs = 500

interface Handed {
  by: string
  at: number
}

const open = (peer: SimulatedPeer) =>
  peer.queue<number>('jobs', { visibilityMs, keepInFlight: true, fifo: true, maxReceives: 0 })

function work(peer: SimulatedPeer, onRecord: (value: number) => void): void {
  for (let i = 0; i < 5; i++)
    peer.run(async () => {
      for (;;) {
        const records = await open(peer).receive({ max: 10, waitMs: 20_000 })
        for (const { value } of records) onRecord(value)
        for (const record of records) {
          await new Promise((resolve) => setTimeout(resolve, 10))
          await record.ack().catch(() => undefined)
        }
      }
    })
}

/** Returns the records that came too early, and how often any came again. */
export async function outages(seed: number | string, faults: number): Promise<{ early: string[]; again: number }> {
  const early: string[] = []
  let again = 0
  await simulate({ peers: 3, seed, limitMs: 600_000 }, async (world) => {
    const { peers } = world
    const handed = new Map<number, Handed>()
    await Promise.all(peers.map((peer) => open(peer).stats()))
    for (const peer of peers.slice(1))
      work(peer, (value) => {
        const last = handed.get(value)
        if (last !== undefined) again++
        if (last !== undefined && world.now - last.at < visibilityMs - earlyMs)
          early.push(`${value}: ${last.by} at ${last.at}, ${peer.name} at ${world.now}`)
        handed.set(value, { by: peer.name, at: world.now })
      })
    // Fails while the peer is gone.
    const send = async (value: number, options: SendOptions) => open(peers[0]).send(value, options)
    let sent = 0
    let isOver = false
    const sending = (async () => {
      for (; !isOver; await world.sleep(50)) {
        const some = Array.from({ length: 10 }, () => sent++)
        await Promise.all(
          some.map(async (value) => {
            for (let isSent = false; !isSent; ) {
              const options = { groupId: `${value % lanes}`, dedupId: `${value}` }
              isSent = await send(value, options).then(
                () => true,
                () => false,
              )
              if (!isSent) await world.sleep(200)
            }
          }),
        )
      }
    })()
    let next = world.now
    for (let turn = 0; turn < faults; turn++) {
      await world.sleep(Math.max(1_000, next + world.random() * 1_000 - world.now))
      const victim = peers[turn % peers.length] as SimulatedPeer
      if (world.random() < 0.5) {
        await victim.crash()
        await world.sleep(1_000 + world.random() * 1_000)
        await victim.restart()
      } else {
        await world.partition([victim])
        await world.sleep(1_000 + world.random() * 3_000)
        await world.heal()
      }
      next += everyMs
    }
    isOver = true
    await sending
    await world.until(() => handed.size === sent, { withinMs: 120_000, what: `${handed.size} of ${sent} came` })
  })
  return { early, again }
}

if (import.meta.main) {
  const [first = 1, runs = 1] = process.argv.slice(2).map(Number)
  let bad = 0
  for (let seed = first; seed < first + runs; seed++) {
    const { early, again } = await outages(seed, 20).catch((error) => ({
      early: [String(error).slice(0, 300)],
      again: 0,
    }))
    if (early.length > 0) bad++
    console.log(
      `seed ${seed}: ${again} came again, ${early.length} too early${early.length > 0 ? `, as ${early[0]}` : ''}`,
    )
  }
  console.log(`${bad} of ${runs} seeds are bad`)
  process.exitCode = bad > 0 ? 1 : 0
}
