import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import * as assert from 'uvu/assert'
import { peerOf } from '../helper/mesh.ts'
import { Neighbourhood, ok } from '../helper/process.ts'
import { suite, type TestTools } from '../helper/suite.ts'
import { until } from '../helper/until.ts'

const test = suite('process')
const mesh = 'embedded'

/** Three production servers outlive generations of five embedded applications, and then the loss of one disk. */
async function replaceApplications(tools: TestTools, generations: number): Promise<void> {
  const hood = new Neighbourhood(tools)
  const flags = ['--production', '--mesh', mesh, '--no-discovery']
  const first = await hood.up('a', flags)
  const [address] = (await first.status()).addresses
  const servers = [
    first,
    ...(await Promise.all(['b', 'c'].map((name) => hood.up(name, [...flags, '--join', address])))),
  ]
  const addresses = await Promise.all(servers.map(async (each) => (await each.status()).addresses[0]))
  await ok(first.run(['log', 'create', 'events']))
  const confirmed = Object.fromEntries(['jobs', 'news', 'events', 'left', 'right'].map((name) => [name, new Set()]))

  const startApp = (name: string) => {
    const child = spawn(process.execPath, [join(import.meta.dirname, 'embedded-app.ts'), name, mesh, ...addresses], {
      stdio: ['ignore', 'pipe', 'inherit'],
    })
    tools.use(() => child.kill('SIGKILL'))
    const counts = new Map<string, number>()
    createInterface(child.stdout).on('line', (line) => {
      const [places, value] = line.split(' ')
      for (const place of places.split(',')) confirmed[place].add(value)
      counts.set(places, (counts.get(places) ?? 0) + 1)
    })
    return { child, ended: once(child, 'close'), isBusy: () => [...counts.values()].filter((n) => n >= 5).length === 4 }
  }
  for (let generation = 1; generation <= generations; generation++) {
    const apps = Array.from({ length: 5 }, (_, at) => startApp(`${generation}.${at}`))
    await until(() => apps.every((app) => app.isBusy()), 120_000, 'every application to send')
    for (const { child } of apps) child.kill('SIGKILL')
    console.log(`generation ${generation}: ${confirmed.jobs.size} jobs so far`)
    // The server gets no time to pass on the last messages.
    if (generation === generations) await first.kill()
    await Promise.all(apps.map(({ ended }) => ended))
  }
  rmSync(hood.folderOf('a'), { recursive: true })
  const total = Object.values(confirmed).reduce((sum, { size }) => sum + size, 0)
  assert.ok(total >= generations * 125)

  const reader = await peerOf(tools.use, { mesh, join: addresses.slice(1) })
  const open = (place: string) => {
    if (place === 'news') return reader.topic(place).subscribe({ from: 'earliest' })
    return place === 'events'
      ? reader.log(place).read({ from: 'earliest' })
      : reader.queue(place).consume({ concurrency: 1_000 })
  }
  const receiveAll = async ([place, missing]) => {
    const acks = []
    for await (const record of open(place)) {
      acks.push(record.ack?.())
      if (!missing.delete(record.value) || missing.size > 0) continue
      await Promise.all(acks)
      break
    }
    assert.equal([...missing], [], place)
  }
  const tell = () => console.log('missing:', ...Object.entries(confirmed).map(([name, { size }]) => `${name} ${size}`))
  const timer = setInterval(tell, 10_000)
  tools.use(() => clearInterval(timer))
  await Promise.all(Object.entries(confirmed).map(receiveAll))
  console.log(`${total} confirmed messages, none lost`)
}

test(
  'nothing confirmed is lost when all embedded applications are replaced ten times, and a server loses its disk',
  (tools) => replaceApplications(tools, 11),
  { deadlineMs: 560_000 },
)

test.run()
