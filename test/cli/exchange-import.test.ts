/** `grapevine exchange import`, with files as people have them. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import * as assert from 'uvu/assert'
import { exported } from '../gateway/rabbitmq/definitions.ts'
import { Neighbourhood, ok } from '../helper/process.ts'
import { suite } from '../helper/suite.ts'

const test = suite('cli')

test(
  'definitions of a RabbitMQ are imported into the running peer, and what it lacks is listed',
  async (tools) => {
    const peer = await new Neighbourhood(tools).up('only', ['--no-discovery'])
    const file = join(tools.dir(), 'definitions.json')
    const run = () => peer.run(['exchange', 'import', file])
    const missing = await run()
    assert.equal([missing.code, missing.stderr.includes('cannot be read')], [2, true])
    writeFileSync(file, 'rabbit_version: 4')
    const wrong = await run()
    assert.equal([wrong.code, wrong.stderr.includes('is not JSON')], [2, true])
    // As saved by a program on Windows.
    writeFileSync(file, `\ufeff${JSON.stringify(exported, null, 2).replaceAll('\n', '\r\n')}`)
    const { stdout, stderr } = await ok(run())
    assert.match(stderr, 'imported 4 exchanges, 3 queues, 5 bindings')
    assert.match(stdout.toString(), /^queue +log +\/ +the queue type rabbit_mqtt_qos0_queue is not supported$/m)
    assert.match((await ok(peer.run(['exchange', 'list']))).stdout.toString(), /orders +topic, else lost +eu +eu\.\*/)
  },
  { deadlineMs: 240_000 },
)

test.run()
