/** A data folder and the processes that are started on it one after the other, in order or after `kill -9`. */
import { mkdirSync, watch } from 'node:fs'
import { createServer } from 'node:net'
import { basename, dirname, join } from 'node:path'
import * as assert from 'uvu/assert'
import { linesOf, Neighbourhood, ok, type PeerProcess } from '../helper/process.ts'
import { suite } from '../helper/suite.ts'
import { until } from '../helper/until.ts'

const test = suite('process')
const alone = ['--no-discovery']
const ours = { env: { GRAPEVINE_MESH: 'ours' } }

test(
  'a peer that is started without its secret hands nothing to strangers, however it ended',
  async (tools) => {
    const here = new Neighbourhood(tools)
    const stranger = await here.up('stranger')
    const first = await here.up('shop', [], ours)
    await ok(first.run(['pub', 'orders', 'one', '--confirm', '0']))
    await first.kill()

    const data = ['--data', here.folderOf('shop')]
    const refused = await here.run(['up', '--json', ...data])
    assert.is(JSON.parse(refused.stderr).error.code, 'MeshChanged')
    const again = await here.up('shop', [], ours)
    assert.is(again.events[0]?.mesh, 'secret')
    await again.stop()
    const { code, stderr } = await here.run(['pub', 'orders', 'two', ...data])
    assert.is.not(code, 0)
    assert.match(stderr, /shop was used with a cluster secret, and now with none.*GRAPEVINE_MESH.*--change-mesh/)
    assert.equal(await stranger.client.topics(), [])

    // The waiting subscriber's empty topic does not make a separate cluster of its peer.
    const reading = stranger.run(['sub', 'orders', '--from', 'earliest', '--count', '1', '--timeout', '60s'])
    await until(async () => (await stranger.client.topics()).length === 1, 20_000)
    const moved = await here.up('shop', ['--change-mesh'])
    assert.is(moved.events[0]?.mesh, 'account')
    assert.equal(linesOf((await ok(reading)).stdout), ['one'])
  },
  { deadlineMs: 120_000 },
)

test(
  'a peer that is killed in the middle of its first start can be started again, and keeps its mesh from then on',
  async (tools) => {
    const here = new Neighbourhood(tools)
    // Files of a new folder, in the order in which they come.
    for (const file of ['state', 'state/mesh-hash', 'key']) {
      const data = here.folderOf(`until ${file}`)
      const place = join(data, dirname(file))
      mkdirSync(place, { recursive: true })
      const seen = new Set<string | null>()
      const watcher = watch(place, (_, name) => {
        seen.add(name)
        if (name === basename(file)) process.kill(first.pid, 'SIGKILL')
      })
      const first = here.start(['up', '--data', data, ...alone], undefined, ours)
      assert.is((await first.ended).code, 'SIGKILL', `${file} was not among ${[...seen]}`)
      watcher.close()
      const publish = ['pub', 'orders', 'one', '--confirm', '0', '--data', data, ...alone]
      await ok(here.start(publish, undefined, ours).ended)
      assert.match((await here.run(publish)).stderr, 'used with a cluster secret')
    }
  },
  { deadlineMs: 120_000 },
)

test(
  'the local API is where it was when its peer is started again, and elsewhere while somebody else is there',
  async (tools) => {
    const here = new Neighbourhood(tools)
    const apiOf = (peer: PeerProcess) => peer.events[0]?.api as string
    const first = await here.up('shop', alone)
    const api = apiOf(first)
    await first.stop()
    const second = await here.up('shop', alone)
    assert.is(apiOf(second), api, 'after a stop')
    await second.kill()
    const third = await here.up('shop', alone)
    assert.is(apiOf(third), api, 'after kill -9')
    await third.stop()

    const other = createServer()
    tools.use(other)
    await new Promise<void>((resolve) => other.listen(Number(api.split(':')[1]), '127.0.0.1', resolve))
    const fourth = await here.up('shop', alone)
    assert.is.not(apiOf(fourth), api)
    assert.is((await fourth.status()).id, first.id)
  },
  { deadlineMs: 90_000 },
)

test.run()
