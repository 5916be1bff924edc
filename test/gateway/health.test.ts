/** The read-only routes behind the overview, the queue rules and the log browser of the web console. */
import * as assert from 'uvu/assert'
import type { Peer } from '../../node/base/types.ts'
import type { HealthJson, LogsJson } from '../../node/gateway/http/api/page.ts'
import type { ShownLogRecord } from '../../node/gateway/http/log-search.ts'
import type { Found } from '../../node/gateway/http/scan.ts'
import { startGateway } from '../../node/gateway/http/server.ts'
import { peerOf } from '../helper/mesh.ts'
import { suite, type TestTools } from '../helper/suite.ts'

const test = suite('gateway/health')

async function apiOf(use: TestTools['use'], peer: Peer) {
  const { address, token } = use(await startGateway({ peer }))
  return async <T>(path: string): Promise<T> => {
    const response = await fetch(`http://${address}/v1/${path}`, { headers: { authorization: `Bearer ${token}` } })
    return (await response.json()) as T
  }
}

test('health has the findings of doctor, and each peer reports its free disk space', async ({ use, dir }) => {
  const get = await apiOf(use, await peerOf(use, { data: dir() }))
  const { findings, shortfalls } = await get<HealthJson>('health')
  assert.equal([findings.map(({ cause }) => cause), shortfalls], [['told-nobody'], []])
  const [self] = await get('mesh')
  assert.ok(self.freeBytes > 0)
})

test('reading the rules of a queue does not create the queue', async ({ use }) => {
  const peer = await peerOf(use)
  const get = await apiOf(use, peer)
  assert.equal(await get('queue/rules?queue=jobs'), {})
  assert.equal(await peer.queues(), [])
  await peer.queue('jobs').configure({ expiresMs: 500 })
  assert.equal(await get('queue/rules?queue=jobs'), { expiresMs: 500 })
})

test('the records of a log partition are paged in both directions and filtered', async ({ use }) => {
  const peer = await peerOf(use)
  const get = await apiOf(use, peer)
  const log = peer.log<number>('accounts', { partitions: 2 })
  await log.create()
  await log.appendMany(
    Array.from({ length: 10 }, (_, value) => ({ value, key: `k${value % 5}` })),
    { partition: 1 },
  )
  const page = async (query: string) => {
    const { records, next } = await get<Found<ShownLogRecord>>(`log/records?log=accounts&${query}`)
    return [records.map(({ value }) => value).join(), next]
  }
  assert.equal(await page('partition=0'), ['', undefined])
  assert.equal(await page('partition=1&max=3'), ['0,1,2', 3])
  assert.equal(await page('partition=1&offset=8'), ['8,9', undefined])
  assert.equal(await page('partition=1&offset=99'), ['', undefined])
  assert.equal(await page('partition=1&order=newest&max=3'), ['9,8,7', 7])
  assert.equal(await page('partition=1&order=newest&before=2'), ['1,0', undefined])
  assert.equal(await page('partition=1&order=newest&key=k2'), ['7,2', undefined])
  assert.equal(await page(`partition=1&time=${Date.now() + 60_000}`), ['', undefined])
  assert.is((await get<{ code: string }>('log/records?log=accounts&partition=2')).code, 'InvalidOption')
  const { logs, groups } = await get<LogsJson>('logs/status')
  assert.equal([logs.flatMap(({ state }) => state.map(({ end }) => end)), groups], [[0, 10], []])
})

test.run()
