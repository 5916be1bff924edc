/** A peer for `import.test.ts`: `node import-member.ts ENTRY OPTIONS`. Runs the steps that its parent asks for. */
import { setTimeout as sleep } from 'node:timers/promises'
import { pathToFileURL } from 'node:url'

const [entry, options] = process.argv.slice(2)
const { createPeer } = await import(pathToFileURL(entry).href)
const peer = await createPeer({ ...JSON.parse(options), mesh: 'import', discover: false })

async function eachOf(items, atOnce, act) {
  const next = items.values()
  const work = async () => {
    for (const item of next) await act(item)
  }
  await Promise.all(Array.from({ length: atOnce }, work))
}

/** A queue has no leader while its peers start. */
async function persist(act) {
  for (;;) {
    try {
      return await act()
    } catch (error) {
      if (error.code !== 'NoMajority') throw error
      await sleep(200)
    }
  }
}

const steps = {
  async meet(count) {
    while ((await peer.friends()).length < count) await sleep(100)
  },
  send: (ranges) =>
    eachOf(ranges, 4, async ([name, from, to]) => {
      const queue = peer.queue(name)
      const send = (at) => queue.send({ at, text: 'x'.repeat(80) }, { timeoutMs: 120_000 })
      for (let at = from; at < to; at += 2_000)
        await Promise.all(Array.from({ length: Math.min(2_000, to - at) }, (_, more) => send(at + more)))
    }),
  /** Acknowledges `count` messages of each queue, and returns their numbers. */
  async take(counts) {
    const taken = {}
    await eachOf(counts, 4, async ([name, count]) => {
      const numbers = []
      while (numbers.length < count) {
        const max = Math.min(1_000, count - numbers.length)
        const records = await persist(() => peer.queue(name).receive({ max, waitMs: 30_000 }))
        if (records.length === 0) break
        await Promise.all(records.map((record) => record.ack()))
        for (const { value } of records) numbers.push(value.at)
      }
      taken[name] = numbers
    })
    return taken
  },
  /** Resolves when each queue has at least so many messages. Returns the sum. */
  async count(counts) {
    let sum = 0
    await eachOf(counts, 4, async ([name, count]) => {
      for (; ; await sleep(200)) {
        const { records } = await persist(() => peer.queue(name).stats())
        if (records < count) continue
        sum += records
        return
      }
    })
    return sum
  },
}

process.on('disconnect', () => process.exit(1))
process.on('message', async ({ step, input }) => process.send({ result: (await steps[step](input)) ?? null }))
process.send({ result: 'ready' })
for await (const event of peer.events()) if (event.type === 'importing') process.send({ event })
