/** Kafka Streams keeps its exactly-once guarantee while peers crash. */
import * as assert from 'uvu/assert'
import { suite } from '../../helper/suite.ts'
import { clusterOf } from './cluster.ts'
import { testWithJava } from './java.ts'
import { place, start } from './program.ts'

const test = suite('client')
const words = ['red', 'green', 'blue', 'black', 'white', 'grey', 'pink']
const lineEveryMs = 50

for (const kills of [1, 3])
  testWithJava(
    test,
    `Kafka Streams counts every word once with ${kills} of 3 peers killed in turn`,
    async (tools, java) => {
      const cluster = await clusterOf(tools)
      const program = start(tools, java(place('java/WordCount.java'), cluster.bootstrap))
      const sent: string[] = []
      let lines = 0
      // Lines keep coming, so that transactions are open when a peer is killed.
      const writer = setInterval(() => {
        const line = words.slice(lines++ % words.length)
        sent.push(...line)
        program.stdin.write(`${line.join(' ')}\n`)
      }, lineEveryMs)
      tools.use(() => clearInterval(writer))
      const caughtUp = (when: string) => {
        const count = sent.length
        return program.until(() => program.lines().length > count, `the words are counted ${when}`)
      }

      await caughtUp('at the start')
      for (const [at, peer] of cluster.peers.slice(0, kills).entries()) {
        await peer.kill()
        await caughtUp(`without peer ${at}`)
        await cluster.restart(at)
        await caughtUp(`after the restart of peer ${at}`)
      }
      clearInterval(writer)
      await program.until(() => program.lines().length >= sent.length, 'all words are counted')

      for (const [word, all] of Map.groupBy(sent, (word) => word)) {
        const expected = all.map((_, at) => `${word} ${at + 1}`)
        assert.equal(
          program.lines().filter((line) => line.startsWith(`${word} `)),
          expected,
        )
      }
    },
  )

test.run()
