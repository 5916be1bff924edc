/** Commits and schedules through a client of the local API. */
import * as assert from 'uvu/assert'
import { connectPeer, startGateway } from '../../node/index.ts'
import { codeOf, peerOf } from '../helper/mesh.ts'
import { suite } from '../helper/suite.ts'

const test = suite('gateway/commit')

test('a commit above the size of a request and an invalid schedule get their own errors', async ({ use }) => {
  const peer = await peerOf(use)
  const gateway = use(await startGateway({ peer }))
  const remote = use(await connectPeer({ api: gateway.address, token: gateway.token }))
  const message = { queue: 'jobs', value: new Uint8Array(9 * 2 ** 20), codec: 'bytes' as const }
  assert.is(await codeOf(remote.commit({ send: [message, message] })), 'RecordTooLarge')
  assert.is(await codeOf(remote.schedules.add({ queue: 'jobs', value: 1 }, { delay: 1 } as object)), 'InvalidOption')
  await remote.commit({ send: [message] })
  assert.is((await peer.queue('jobs').stats()).records, 1)
})

test.run()
