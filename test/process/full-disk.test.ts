/** Another program fills a real disk, and takes all space that comes free. */
import { execFile } from 'node:child_process'
import { readdirSync } from 'node:fs'
import { promisify } from 'node:util'
import * as assert from 'uvu/assert'
import { canMount, FillableDisk } from '../../sim/real/chaos/disk.ts'
import { commandScript } from '../../sim/real/command.ts'
import { codeOf } from '../helper/mesh.ts'
import { Neighbourhood, ok } from '../helper/process.ts'
import { suite } from '../helper/suite.ts'
import { until } from '../helper/until.ts'

const test = suite('process')

function diskTest(name, story) {
  if (canMount()) test(name, story, { deadlineMs: 180_000 })
  else test.skip(name, 'a small disk cannot be installed: mounting needs Linux and root')
}

diskTest('on a full disk, queues are consumed and purged, also after a kill, and sending resumes', async (tools) => {
  const here = new Neighbourhood(tools)
  const disk = new FillableDisk(here.folderOf('a'))
  tools.use(() => disk.close())
  let peer = await here.up('a', ['--no-discovery'])
  const queues = ['jobs', 'junk']
  for (const queue of queues)
    await Promise.all(Array.from({ length: 200 }, (_, id) => peer.client.queue(queue).send(id)))
  const ids = new Set()
  const consume = async (count) => {
    while (ids.size < count) {
      disk.fill(0)
      const messages = await peer.client.queue('jobs').receive({ max: 10, waitMs: 1_000 })
      for (const { value } of messages) ids.add(value)
      await Promise.all(messages.map((message) => message.ack()))
    }
  }
  await consume(100)
  assert.is((await peer.run(['doctor'])).code, 1)
  for (const queue of queues) assert.is(await codeOf(peer.client.queue(queue).send(0)), 'StorageFull')
  await ok(peer.run(['queue', 'purge', 'junk', '--yes']))
  await peer.kill()
  disk.fill(0)
  peer = await here.up('a', ['--no-discovery'])
  await consume(200)
  assert.is((await peer.client.queue('junk').stats()).ready, 0)
  disk.free()
  await until(async () => (await peer.status()).state === 'open')
  for (const queue of queues) await peer.client.queue(queue).send(0)
})

diskTest('a command writes its compile cache only to a disk with room to spare', async (tools) => {
  const disk = new FillableDisk(new Neighbourhood(tools).folderOf('a'))
  tools.use(() => disk.close())
  const run = (TMPDIR) => promisify(execFile)(process.execPath, [commandScript, '--version'], { env: { TMPDIR } })
  await run(disk.folder)
  assert.equal(readdirSync(disk.folder), [])
  await run(`${disk.folder}/missing`)
  assert.equal(readdirSync(disk.folder), [])
  await promisify(execFile)('mount', ['-o', 'remount,size=1g', disk.folder])
  await run(disk.folder)
  assert.equal(readdirSync(disk.folder), [`grapevine-compile-cache-${process.getuid?.()}`])
})

test.run()
