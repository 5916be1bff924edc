/** `grapevine group` as its users run it. */
import * as assert from 'uvu/assert'
import { linesOf, Neighbourhood, ok } from '../helper/process.ts'
import { suite } from '../helper/suite.ts'
import { until } from '../helper/until.ts'

const test = suite('cli')

test(
  'dead letters of a group are looked at and sent back to it, and a queue of its topic is not made for that',
  async (tools) => {
    const here = new Neighbourhood(tools)
    const peer = await here.up('only', ['--no-discovery'])
    const dead = async () => linesOf((await ok(peer.run(['group', 'dead', 'flights', 'work']))).stdout)
    await ok(peer.run(['pub', 'flights', 'one', 'two']))
    const consume = ['consume', 'flights', '--group', 'work', '--from', 'earliest', '--count']
    await ok(peer.run([...consume, '2', '--max-receives', '1', '--exec', 'grep -q one']))
    await until(async () => (await dead()).length === 1, 20_000, 'a dead letter')
    assert.equal(await dead(), ['two'])

    const mistaken = await peer.run(['queue', 'redrive', 'flights'])
    assert.equal([mistaken.code, mistaken.stderr.includes('grapevine group redrive flights work')], [2, true])
    const queues = async () => (await peer.client.queues()).map(({ name }) => String(name))
    assert.not((await queues()).includes('flights'))

    const { stderr } = await ok(peer.run(['group', 'redrive', 'flights', 'work']))
    assert.match(stderr, 'resent 1 dead letter')
    const { stdout } = await ok(peer.run([...consume, '1']))
    assert.equal([linesOf(stdout), await dead()], [['two'], []])
  },
  { deadlineMs: 240_000 },
)

test.run()
