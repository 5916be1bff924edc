/** Java's share consumer works through three peers, each of which is killed once. */
import * as assert from 'uvu/assert'
import { suite } from '../../helper/suite.ts'
import { clusterOf } from './cluster.ts'
import { testWithJava } from './java.ts'
import { place, start } from './program.ts'

const test = suite('client')

testWithJava(test, 'a share group loses no record, and none returns after its confirmation', async (tools, java) => {
  const { bootstrap, peers, restart } = await clusterOf(tools)
  const program = start(tools, java(place('java/Share.java'), bootstrap))
  const confirmed = () => Number(program.lines().at(-1) ?? 0)
  const advance = (when: string, goal = confirmed() + 500) =>
    program.until(() => confirmed() >= goal, `acknowledgements are confirmed ${when}`)
  for (const at of peers.keys()) {
    await advance('with all peers')
    await peers[at].kill()
    await advance(`without peer ${at}`)
    await restart(at)
  }
  program.stdin.end()
  assert.is((await program.ended).at(-1), 'lost: [], returned after a confirmed acknowledgement: []')
})

test.run()
