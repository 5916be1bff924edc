/** `grapevine queue push` with real processes, and the session of docs/concepts/webhooks.md. */
import * as assert from 'uvu/assert'
import { blocksOf, textOf } from '../helper/manual.ts'
import { Neighbourhood, ok } from '../helper/process.ts'
import { suite } from '../helper/suite.ts'
import { until } from '../helper/until.ts'
import { endpointOf } from '../messaging/push/endpoint.ts'

const test = suite('cli push')

test(
  'the session of the manual sets a push, which waits for --allow-push and survives kill -9',
  async (tools) => {
    const here = new Neighbourhood(tools)
    const endpoint = await endpointOf(tools.use, (response, count) => count > 1 && response.end())
    const [{ code }] = blocksOf(textOf('docs/concepts/webhooks.md'))
    const lines = code.replace(/ +#.*/g, '').replace('8000', endpoint.port).trim().split('\n')
    const [push, show, unpush] = lines.map((line) => line.split(' ').slice(1))
    let peer = await here.up('only', ['--no-discovery'])
    const output = async (words) => (await ok(peer.run(words))).stdout.toString()
    const pushed = await ok(peer.run(push))
    assert.match(pushed.stdout.toString(), /^whsec_\S{44}\n$/)
    assert.match(pushed.stderr, 'up --allow-push')
    await output(['queue', 'send', 'orders', 'tea'])
    const doctor = await peer.run(['doctor'])
    assert.is(doctor.code, 1)
    assert.match(doctor.stdout.toString(), /--allow-push\s+127\.0\.0\.1/)

    for (const count of [1, 2]) {
      await peer.kill()
      peer = await here.up('only', ['--no-discovery', '--allow-push', '127.0.0.1'])
      await until(() => endpoint.requests.length === count, 60_000)
    }
    const [first, second] = endpoint.requests
    assert.equal([second.text, second.headers['webhook-id']], ['tea', first.headers['webhook-id']])
    assert.match(await output(show), /^pushed to +http:.*\/hook\npush +active$/m)
    assert.match(await output(show), /^max receives +200$/m)
    await output(unpush)
    assert.not.match(await output(show), 'push')
  },
  { deadlineMs: 180_000 },
)

test.run()
