/** Random faults from a seed: no record is lost, and the other promises of each type of group hold. */
import * as assert from 'uvu/assert'
import type { GroupOptions, Peer } from '../../../node/index.ts'
import { type SimulatedPeer, type SimulatedWorld, simulate } from '../../../sim/index.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('group')

interface Handed {
  by: string
  value: number
  key: string | undefined
  attempt: number
  token: number
  at: number
  acked: boolean
}

const keys = 12

/** Faults one after the other, each of which ends after a while. */
async function trouble(world: SimulatedWorld<5>): Promise<void> {
  const [, ...workers] = world.peers
  const victim = workers[Math.floor(world.random() * workers.length)] as SimulatedPeer
  const lasts = 500 + world.random() * 12_000
  const kinds = ['kill', 'power', 'pause', 'drain', 'partition', 'cut']
  const kind = kinds[Math.floor(world.random() * kinds.length)]
  if (kind === 'kill' || kind === 'power') await victim.crash(kind === 'kill' ? 'killed' : 'power')
  else if (kind === 'pause') await victim.pause()
  else if (kind === 'drain') await victim.close()
  else if (kind === 'partition') await world.partition(workers.slice(0, 1 + Math.floor(world.random() * 2)))
  else for (const other of workers) if (other !== victim) await world.cut(victim, other)
  await world.sleep(lasts)
  if (kind === 'pause') await victim.resume()
  else if (!victim.running) await victim.restart()
  await world.heal()
  await world.sleep(world.random() * 5_000)
}

async function live(seed: number, options: GroupOptions): Promise<void> {
  await simulate({ peers: 5, seed, limitMs: 1_200_000 }, async (world) => {
    const handed: Handed[] = []
    const all = { from: 'earliest', maxReceives: 1_000, leaseMs: 2_000 + world.random() * 4_000, ...options } as const
    const groupOf = (peer: Peer) => peer.topic<number>('jobs').group('work', all)
    const [publisher, ...workers] = world.peers
    for (const one of workers) {
      one.run(async (peer) => {
        for await (const record of groupOf(peer).consume({ concurrency: 8 })) {
          const { value, key, attempt, fencingToken: token } = record
          const it: Handed = { by: one.name, value, key, attempt, token, at: world.now, acked: false }
          handed.push(it)
          await world.sleep(world.random() * 30)
          const refused = world.random() < 0.03
          await (refused ? record.nack({ delayMs: world.random() * 500 }) : record.ack()).then(
            () => {
              it.acked = !refused
            },
            (error) => {
              if (!['LeaseLost', 'NoMajority', 'PeerClosed'].includes(error.code)) throw error
            },
          )
        }
      })
    }
    let published = 0
    let over = false
    const publishing = (async () => {
      for (; !over; await world.sleep(200 + world.random() * 400)) {
        const some = Array.from({ length: 5 }, () => {
          const value = published++
          return { value, key: `key ${value % keys}` }
        })
        await publisher.topic<number>('jobs').publishMany(some, { confirm: 0 })
      }
    })()
    for (let troubles = 0; troubles < 6; troubles++) await trouble(world)
    over = true
    await publishing
    const done = async () => {
      const values = new Set(handed.map(({ value }) => value)).size
      return values === published && (await groupOf(publisher).status()).lag === 0
    }
    await world.until(done, { withinMs: 180_000, what: `all ${published} records are handed out and done` })
    judge(handed, all.type === 'key-shared')
  })
}

function judge(handed: readonly Handed[], byKey: boolean): void {
  const acked = new Set<number>()
  const tokens = new Map<string, number>()
  const highest = new Map<string, number>()
  for (const { value, key = '', token, acked: wasAcked } of handed) {
    assert.not.ok(acked.has(value), `${value} was handed out after it was done`)
    if (wasAcked) acked.add(value)
    if (!byKey) continue
    assert.ok(token >= (tokens.get(key) ?? 0), `the token of ${key} went back to ${token} with ${value}`)
    tokens.set(key, token)
    assert.ok(value >= (highest.get(key) ?? -1), `${value} came after ${highest.get(key)} of its key was done`)
    if (wasAcked) highest.set(key, value)
  }
}

/** Two seeds that found bugs. Others: `GROUP_SEEDS=100-200 node test/messaging/group/trouble.test.ts`. */
const [first, last] = (process.env.GROUP_SEEDS ?? '').split('-').map(Number)
const seeds = first ? Array.from({ length: (last ?? first) - first + 1 }, (_, i) => first + i) : [6, 105]
const limits = { deadlineMs: 120_000 }
for (const seed of seeds) {
  test(
    `seed ${seed}: keys stay in order and nothing is done twice under any trouble`,
    () => live(seed, { type: 'key-shared' }),
    limits,
  )
  test(`seed ${seed}: a shared group loses nothing either`, () => live(seed, { type: 'shared' }), limits)
}

test.run()
