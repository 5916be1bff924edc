/** Taking a session needs the answers of two disks. */

import * as assert from 'uvu/assert'
import { limits } from '../../../node/base/limits.ts'
import { defaultNamespace } from '../../../node/base/wire/namespace.ts'
import { anybody } from '../../../node/broker/permissions.ts'
import { on, withMesh } from '../../cluster/claim/mesh.ts'
import { codeOf } from '../../helper/mesh.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('subject')
const sink = { hasRoom: () => true, onMessage() {} }
const openSession = (host, key) =>
  on(host, (peer) =>
    peer.broker.enter(anybody, defaultNamespace).subjects.session(key, sink, { takesOver: true, onLost() {} }),
  )

async function outcomeDuringPause(pauseMs) {
  let outcome: string
  await withMesh(3, async ({ world, hosts: [host, ...others] }) => {
    for (const each of [host, ...others]) await openSession(each, each.name)
    for (const other of others) other.pause()
    const opening = codeOf(openSession(host, 'late'))
    await world.sleep(pauseMs)
    for (const other of others) other.resume()
    outcome = await opening
  })
  return outcome
}

test('a session begins although the other peers pause for several rounds of questions', async () => {
  for (const rounds of [1.25, 2.25, 4]) assert.is(await outcomeDuringPause(rounds * limits.subjectAskMs), 'none')
})

test('a session is refused while the other peers stay silent', async () => {
  assert.is(await outcomeDuringPause(10 * limits.subjectAskMs), 'ReadTimeout')
})

test.run()
