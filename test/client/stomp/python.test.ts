import { join } from 'node:path'
import * as assert from 'uvu/assert'
import { serverOf } from '../../gateway/stomp/client.ts'
import { acquainted, meshOf } from '../../helper/mesh.ts'
import { suite, type TestTools } from '../../helper/suite.ts'
import { run, works } from '../kafka/program.ts'

const test = suite('client')
const name = 'stomp.py selects, commits and subscribes through three peers, in STOMP 1.0, 1.1 and 1.2'

async function useStomp(tools: TestTools): Promise<void> {
  const peers = await meshOf(tools.use, 3)
  await acquainted(peers)
  const servers = await Promise.all(peers.map((peer) => serverOf(tools.use, { peer })))
  const ports = servers.map(({ endpoint }) => new URL(endpoint).port)
  assert.equal(
    await run(tools, ['python3', '-X', 'utf8', join(import.meta.dirname, 'flow.py'), ...ports]),
    ['1.0', '1.1', '1.2'].map((version) => `${version} done: ünï 500 | left: ünï 5`),
  )
}

if (await works(['python3', '-c', 'import stomp'])) test(name, useStomp, { deadlineMs: 120_000 })
else test.skip(name, 'python3 with stomp.py is not here')

test.run()
