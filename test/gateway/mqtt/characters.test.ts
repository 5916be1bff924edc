import * as assert from 'uvu/assert'
import { suite } from '../../helper/suite.ts'
import { clusterOf } from './client.ts'

const test = suite('gateway/mqtt')

test(
  'a subscriber never gets a character in a topic or a property for which clients close the connection',
  async ({ use }) => {
    const { connect, peers } = await clusterOf(use, 1)
    const [sender, receiver] = [await connect(0), await connect(0)]
    await receiver.subscribe('#')
    const refused = sender.publish('t', '', { properties: { userProperties: { trace: 'a\nb' } } })
    assert.is(await refused.catch(async () => (await sender.next('disconnect')).reasonCode), 0x81)
    await peers[0].subjects().publish('c++/no#1\t\uFFFF', 1, { headers: { trace: 'a\nb\0c' } })
    const { topic, properties } = await receiver.next('publish')
    assert.equal([topic, properties.userProperties.trace], ['c__/no_1__', 'a b c'])
  },
  { deadlineMs: 60_000 },
)

test.run()
