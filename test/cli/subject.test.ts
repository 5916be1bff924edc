import * as assert from 'uvu/assert'
import { linesOf, Neighbourhood, ok } from '../helper/process.ts'
import { suite } from '../helper/suite.ts'

const test = suite('cli')

test(
  'the verbs of `subject` publish, retain, subscribe durably with a selector, and bind a queue',
  async (tools) => {
    const peer = await new Neighbourhood(tools).up('peer', ['--no-discovery'])
    const subject = async (...args: string[]) => linesOf((await ok(peer.run(['subject', ...args]))).stdout)
    const audit = ['subscribe', 'home/#', '--name', 'audit', '--where', 'level > 1', '--count', '1']
    await subject('bind', 'home/+', 'all')
    await subject('publish', 'home/hall', 'on', '--retain', '--header', 'level=2')
    assert.equal(await subject(...audit, '--retained'), ['home/hall on'])
    await peer.client.subjects().publish('home/hall', 'skipped', { headers: { level: '1' } })
    await subject('publish', 'home/roof', 'open', '--header', 'level=3', '--expires', '1h')
    assert.is(JSON.parse((await subject(...audit, '--json'))[0]).value, 'open')
    assert.equal(await subject('retained', '#'), ['home/hall on'])
    assert.match((await subject('subscribers'))[1], /^audit +offline +0 +home\/#$/)
    assert.match((await subject('bindings'))[1], /^home\/\+ +all/)
    await Promise.all([
      subject('unbind', 'home/+', 'all'),
      subject('clear', 'home/hall'),
      subject('unsubscribe', 'audit', '--yes'),
    ])
    const subjects = peer.client.subjects()
    assert.equal([await subjects.bindings(), await subjects.retained('#'), await subjects.subscribers()], [[], [], []])
    assert.is((await peer.run(['subject', 'publish', 'a/#', 'x'])).code, 2)
  },
  { deadlineMs: 90_000 },
)

test.run()
