/** `grapevine exchange` as its users run it, one command after the other against a peer that runs. */
import * as assert from 'uvu/assert'
import { linesOf, Neighbourhood, ok } from '../helper/process.ts'
import { suite } from '../helper/suite.ts'

const test = suite('cli')

test(
  'messages are routed, and exchanges looked after, from the command line',
  async (tools) => {
    const peer = await new Neighbourhood(tools).up('only', ['--no-discovery'])
    const exchange = (...words: string[]) => peer.run(['exchange', ...words])
    const missing = await exchange('bind', 'orders', 'eu')
    assert.equal([missing.code, missing.stderr.includes('there is no exchange orders')], [1, true])
    await ok(exchange('create', 'orders', '--type', 'topic'))
    await ok(exchange('bind', 'orders', 'eu', '--route', 'eu.*'))
    const sent = await ok(exchange('publish', 'orders', 'hello', '--route', 'eu.created', '--json'))
    assert.equal(JSON.parse(sent.stdout.toString()), { queues: [1] })
    assert.is((await exchange('publish', 'orders', 'hello', '--route', 'us', '--mandatory')).code, 1)
    const received = await ok(peer.run(['queue', 'receive', 'eu', '--wait', '20s', '--ack']))
    assert.equal(linesOf(received.stdout), ['hello'])
    assert.match((await ok(exchange('list'))).stdout.toString(), /orders +topic +eu +eu\.\*/)
    await ok(exchange('unbind', 'orders', 'eu', '--route', 'eu.*'))
    await ok(exchange('delete', 'orders'))
    assert.equal(JSON.parse((await ok(exchange('list', '--json'))).stdout.toString()), [])
  },
  { deadlineMs: 240_000 },
)

test.run()
