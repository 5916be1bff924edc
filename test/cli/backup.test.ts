import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import * as assert from 'uvu/assert'
import { Neighbourhood, ok } from '../helper/process.ts'
import { suite } from '../helper/suite.ts'

const test = suite('cli')

test(
  'the session of the manual backs up and restores a peer, and mistakes are named',
  async (tools) => {
    const here = new Neighbourhood(tools)
    const manual = readFileSync(join(import.meta.dirname, '../../docs/operate/backup.md'), 'utf8')
    const session = [...manual.matchAll(/^grapevine (.*?) +#/gm)].map(([, words = '']) => words.split(' '))
    const [backup = [], check = [], restore = []] = session
    const peer = await here.up('only', ['--no-discovery'])
    await peer.client.topic('orders').publish('first')
    assert.match((await ok(peer.run(backup))).stderr, /^wrote peer\.tgz: .* as of /)
    await peer.stop()
    assert.match((await ok(here.run(check))).stderr, 'peer.tgz is intact')
    await ok(here.run(restore))
    const alone = ['--data', 'restored', '--no-discovery']
    const read = await ok(here.run(['sub', 'orders', '--from', 'earliest', '--count', '1', ...alone]))
    assert.is(read.stdout.toString(), '"first"\n')
    const stopped = await ok(here.run(['backup', 'again.tgz', '--json', ...alone]))
    assert.is(JSON.parse(stopped.stdout.toString()).peer, peer.id)

    writeFileSync(join(here.root, 'cut.tgz'), readFileSync(join(here.root, 'peer.tgz')).subarray(0, 2_000))
    for (const [args, code, says] of [
      [restore, 2, /restored is not empty/],
      [['restore', 'cut.tgz', '--data', 'other'], 1, /cut\.tgz is truncated/],
      [['backup', 'none.tgz'], 2, /is not the data directory of a peer/],
    ] as const) {
      const result = await here.run([...args])
      assert.equal([result.code, says.test(result.stderr)], [code, true], result.stderr)
    }
  },
  { deadlineMs: 240_000 },
)

test.run()
