/** A pattern between processes: topics that appear one after the other, each on another peer than the reader's. */
import * as assert from 'uvu/assert'
import { Neighbourhood, type PeerProcess } from '../helper/process.ts'
import { sizes, suite } from '../helper/suite.ts'
import { until } from '../helper/until.ts'

const test = suite('process')

for (const [part, topics] of sizes(test, 50, 500))
  part(
    `orders.# has every record of ${topics} topics that appear one after the other, once`,
    async (tools) => {
      const here = new Neighbourhood(tools)
      const reader = await here.up('reader')
      const join = ['--join', ...reader.addresses.slice(0, 1)]
      const publishers = await Promise.all(['a', 'b', 'c'].map((name) => here.up(name, join)))
      const subscription = reader.client.topic<number>('orders.#').subscribe()
      await subscription.ready
      const got: string[] = []
      void (async () => {
        for await (const { topic, value } of subscription) got.push(`${topic} ${value}`)
      })()
      const expected: string[] = []
      const began = performance.now()
      for (let i = 0; i < topics; i++) {
        const topic = `orders.${i % 2 ? 'eu' : 'us'}.n${i}`
        const { client } = publishers[i % publishers.length] as PeerProcess
        for (const value of [1, 2]) {
          // A busy machine takes longer than a publisher waits for copies.
          void client.topic(topic).publish(value, { confirm: 0 })
          expected.push(`${topic} ${value}`)
        }
        await new Promise((resolve) => setTimeout(resolve, 5))
      }
      const published = performance.now()
      await until(() => got.length >= expected.length, 200_000, 'every record has come')
      const ms = [published - began, performance.now() - published].map(Math.round)
      process.stdout.write(`published within ${ms[0]} ms, the last was read ${ms[1]} ms later\n`)
      await new Promise((resolve) => setTimeout(resolve, 1_000))
      assert.equal(got.sort(), expected.sort())
    },
    { deadlineMs: 280_000 },
  )

test.run()
