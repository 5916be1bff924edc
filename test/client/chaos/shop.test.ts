/** Chaos finds a consumer that is not idempotent, and lets a correct one pass. GRAPEVINE_SOAK runs ten seeds. */
import { spawnSync } from 'node:child_process'
import { join } from 'node:path'
import * as assert from 'uvu/assert'
import { Neighbourhood } from '../../helper/process.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('client')
const seeds = process.env.GRAPEVINE_SOAK ? [1, 2, 3, 4, 5, 6, 7, 8, 9, 10] : [1]
const chaos = ['--chaos', 'duplicate,reorder,disconnect,lost-confirm,slow,rebalance,kill']

for (const [system, library] of Object.entries({ sqs: 'boto3', amqp: 'pika', kafka: 'confluent_kafka' })) {
  const name = `chaos fails a naive shop on ${system}, and not a careful one`
  const play = async (tools) => {
    const here = new Neighbourhood(tools)
    const run = async (style, ...options) => {
      const shop = ['python3', join(import.meta.dirname, 'shop.py'), system, style]
      const { stdout, stderr } = await here.run(['dev', '--random-ports', '--serve', system, ...options, '--', ...shop])
      return Number(/^booked (\d+)/.exec(stdout)?.[1] ?? assert.unreachable(stderr))
    }
    assert.is(await run('naive'), 30)
    for (const seed of seeds) {
      const [naive, careful] = await Promise.all(
        ['naive', 'careful'].map((style) => run(style, ...chaos, '--seed', `${seed}`)),
      )
      assert.equal([naive > 30, careful], [true, 30], `seed ${seed}`)
    }
  }
  if (spawnSync('python3', ['-c', `import ${library}`]).status === 0)
    test(name, play, { deadlineMs: 120_000 * seeds.length })
  else test.skip(name, `python3 with ${library} is not here`)
}

test.run()
