/** The directories of killed clusters of release 72fd9ca6 open whole in this version. `write.ts` has written them. */
import { execFileSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import * as assert from 'uvu/assert'
import { freePort } from '../../../sim/bench/systems/daemon.ts'
import { stretched } from '../../../sim/real/chaos/until.ts'
import { suite, type TestTools } from '../../helper/suite.ts'
import { until } from '../../helper/until.ts'
import { load } from '../56184942/uses.ts'
import { expected } from '../printed.ts'
import { archiveNames, readAll } from './archive.ts'
import { mesh } from './scene.ts'

const test = suite('folders of 72fd9ca6')
/** With the path of the release, the test shows that the release finds the same in its archives. */
const checkout = process.env.GRAPEVINE_READER ?? join(import.meta.dirname, '../../..')

async function open(name: string, { dir, use }: TestTools): Promise<void> {
  const folder = join(dir(), 'cluster')
  execFileSync('tar', ['-xzf', join(import.meta.dirname, `${name}.tar.gz`), '-C', join(folder, '..')])
  const { killedAt, ids, notes } = JSON.parse(readFileSync(join(folder, 'notes.json'), 'utf8'))
  const { createPeer } = await load(checkout, 'index')
  const { now } = Date
  const shiftMs = killedAt + 60_000 - now()
  Date.now = () => now() + shiftMs
  use(() => Object.assign(Date, { now }))
  const addresses = await Promise.all(ids.map(async () => `/ip4/127.0.0.1/tcp/${await freePort()}`))
  const common = { mesh, discover: false, allowPush: ['127.0.0.1'], linkListen: ['/ip4/127.0.0.1/tcp/0'] }
  const start = async (address: string, at: number) => {
    const others = addresses.filter((other) => other !== address)
    return use(await createPeer({ ...common, data: join(folder, `peer-${at}`), listen: [address], join: others }))
  }
  const peers = await Promise.all(addresses.map(start))
  assert.equal(
    peers.map(({ id }) => id),
    ids,
  )
  for (const peer of peers) await until(async () => (await peer.friends()).length === ids.length - 1, 60_000)
  // Dozens of logs elect their leaders at once, and an append to a log without a leader fails.
  for (const peer of peers)
    for (const { name } of await peer.logs()) {
      const isLed = async () => (await peer.log(name).status()).state.every(({ leader }) => leader)
      await until(isLed, 60_000, `log ${name} has its leaders`)
    }
  const startSite = async (invite: string) =>
    use(await createPeer({ data: dir(), discover: false, listen: [], link: [invite] }))
  // The last peer reads what the first peer has held.
  const lines = await readAll(
    { checkout, peer: peers.at(-1), other: peers[0], startSite, use },
    notes,
    stretched(90_000),
  )
  assert.equal([...lines, ''], expected('e58665c8/program.txt'))
}

for (const name of archiveNames)
  test(`a killed cluster of ${name} has every message, acknowledgement and setting`, (tools) => open(name, tools), {
    deadlineMs: 240_000,
  })

test.run()
