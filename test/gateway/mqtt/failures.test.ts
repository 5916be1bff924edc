import * as assert from 'uvu/assert'
import { Neighbourhood } from '../../helper/process.ts'
import { suite } from '../../helper/suite.ts'
import { addressOf, durable, processesOf, TestClient } from './client.ts'

const test = suite('gateway/mqtt')

test(
  'after kill -9, other peers continue the sessions and publish the wills, and a restart of all peers loses nothing',
  async (tools) => {
    const { peers, up } = await processesOf(new Neighbourhood(tools))
    const connect = async (peer, fields = {}) => tools.use(await TestClient.connect(addressOf(peer), fields))
    const [a, b, c] = peers
    const [sender, receiver] = [await connect(a, durable('sender')), await connect(a, durable('receiver'))]
    await connect(a, { will: { topic: 'wills', payload: 'dead', qos: 1, retain: true } })
    const watcher = await connect(c)
    await watcher.subscribe('wills')
    await receiver.subscribe('t', { qos: 2 })
    const packet = { cmd: 'publish', topic: 't', payload: 'one', qos: 2, messageId: 500 }
    sender.send(packet)
    await sender.next('pubrec')
    const { messageId } = await receiver.next('publish')
    await a.kill()

    const [senderAgain, receiverAgain] = [await connect(b, durable('sender')), await connect(c, durable('receiver'))]
    senderAgain.send({ ...packet, dup: true })
    await senderAgain.next('pubrec')
    await senderAgain.publish('t', 'two', { qos: 2 })
    const repeated = await receiverAgain.next('publish')
    assert.equal([`${repeated.payload}`, repeated.messageId, repeated.dup], ['one', messageId, true])
    await receiverAgain.acknowledge(repeated)
    assert.equal(await receiverAgain.take(1), ['t two'])
    await receiverAgain.disconnect()
    assert.equal(await watcher.take(1), ['wills dead'])
    await senderAgain.publish('t', 'three')
    await watcher.publish('kept', 'value', { retain: true })
    assert.equal(watcher.inbox, [])

    await Promise.all([b.kill(), c.kill()])
    const [again] = await Promise.all([up('b'), up('c')])
    const last = await connect(again, durable('receiver'))
    assert.equal([last.connack.sessionPresent, await last.take(1)], [true, ['t three']])
    await last.subscribe('kept')
    assert.equal(await last.take(1), ['kept value'])
  },
  { deadlineMs: 180_000 },
)

test.run()
