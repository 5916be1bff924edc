import rhea from 'rhea'
import * as assert from 'uvu/assert'
import { acquainted, meshOf } from '../../helper/mesh.ts'
import { suite } from '../../helper/suite.ts'
import { endpointOf } from '../amqp091/endpoint.ts'
import { connectTo, eventOf, inboxOf, senderOf } from './client.ts'

const test = suite('amqp10')

test(
  'the first drain on a peer gets the messages that another peer has accepted',
  async ({ use }) => {
    const peers = await meshOf(use, 3)
    await acquainted(peers)
    const on = async (at: number) => connectTo(use, (await endpointOf(use, peers[at])).server)
    const [send, receiving] = [await senderOf(await on(0)), await on(1)]
    const drained = async (to: string, selector: string) => {
      await Promise.all([1, 2, 3].map((body) => send({ to, body, application_properties: { amount: 1 } })))
      const source = { address: to, filter: rhea.filter.selector(selector) }
      const { link, arrived } = await inboxOf(receiving, { source, credit_window: 0 })
      link.add_credit(10)
      link.drain_credit()
      await eventOf(link, 'receiver_drained')
      return arrived.length
    }
    // Many new queues keep the peers busy, so that the drains arrive while the consumers are still joining.
    const selectors = Array.from({ length: 12 }, (_, at) => (at % 4 === 0 ? '' : 'amount = 1'))
    assert.equal(
      await Promise.all(selectors.map((selector, at) => drained(`jobs-${at}`, selector))),
      selectors.map(() => 3),
    )
  },
  { deadlineMs: 60_000 },
)

test.run()
