/**
 * Replays scenarios on three peers, and compares them with the traces that RabbitMQ 4.2.5 has left in `recorded.json`.
 * The file has no durable queue with a time to live or a length of 0, whose outcome depends on the machine's speed.
 */
import { readFileSync } from 'node:fs'
import * as assert from 'uvu/assert'
import { main } from '../helper/process.ts'
import { shares, suite } from '../helper/suite.ts'
import { startMesh } from './mesh.ts'
import { differenceFrom } from './play.ts'
import { drawScenario } from './scenario.ts'

const test = suite('differential')
const traces = JSON.parse(readFileSync(new URL('recorded.json', import.meta.url), 'utf8'))

for (const [part, seeds] of shares(test, Object.keys(traces), 5))
  part(
    `three peers answer as a cluster of RabbitMQ did, in ${seeds.length} scenarios`,
    async (tools) => {
      const urls = await startMesh(tools, main)
      const left = [...seeds]
      assert.ok(Object.keys(traces).length >= 20)
      const differences = []
      const work = async () => {
        for (let seed = left.shift(); seed !== undefined; seed = left.shift()) {
          const difference = await differenceFrom(traces[seed], drawScenario(Number(seed)), urls)
          if (difference !== undefined) differences.push({ seed, ...difference })
        }
      }
      await Promise.all([work(), work()])
      assert.equal(differences, [])
    },
    { deadlineMs: 300_000 },
  )

test.run()
