import { once } from 'node:events'
import { createServer } from 'node:http'
import * as assert from 'uvu/assert'
import { limits } from '../../node/base/limits.ts'
import { connectPeer } from '../../node/index.ts'
import { lower } from '../cluster/registry/registries.ts'
import { codeOf } from '../helper/mesh.ts'
import { suite } from '../helper/suite.ts'

const test = suite('a silent peer')

test('close() ends the requests that the peer does not answer', async ({ use }) => {
  const server = createServer(({ url }, response) => url === '/v1/status' && response.end('{"id":"paused"}'))
  await once(server.listen(0, '127.0.0.1'), 'listening')
  use(() => void server.close().closeAllConnections())
  const client = await connectPeer({ api: `127.0.0.1:${server.address().port}`, token: 'token' })
  const subjects = client.subjects()
  const calls = [
    subjects.publish('a', 1),
    subjects.publish('a', 2),
    client.commit({ send: [{ queue: 'q', value: 1 }] }),
  ]
  const codes = Promise.all(calls.map(codeOf))
  lower(use, { confirmTimeoutMs: limits.logTickMs })
  await client.close()
  assert.equal(await codes, ['PeerClosed', 'PeerClosed', 'PeerClosed'])
})

test.run()
