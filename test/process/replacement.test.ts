/** Machines are replaced, and the mesh grows and shrinks, with the commands of the manual alone. */
import { setTimeout as sleep } from 'node:timers/promises'
import * as assert from 'uvu/assert'
import { linesOf, Neighbourhood, ok } from '../helper/process.ts'
import { suite } from '../helper/suite.ts'
import { until } from '../helper/until.ts'

const test = suite('process')

/** Increments a counter through changing peers, and publishes and sends each number that it has won. */
function counter(peersOf, confirmed, signal) {
  const step = async ({ client }) => {
    const log = client.log('counter')
    const { value = 0, offset = null } = (await log.latest('n')) ?? {}
    const place = await log.append(value + 1, { key: 'n', expect: offset })
    confirmed.log.push([place.offset, value + 1])
    await client.topic('news').publish(value + 1)
    confirmed.news.push(value + 1)
    await client.queue('jobs').send(value + 1)
    confirmed.jobs.push(value + 1)
  }
  return (async () => {
    for (let at = 0; !signal.aborted; at++, await sleep(20))
      await step(peersOf()[at % peersOf().length]).catch((error) => {
        if (error.name !== 'GrapevineError') throw error
      })
  })()
}

const short = {
  story: 'a machine is replaced, and the mesh',
  replaced: ['run'],
  added: [],
  removed: ['stop', 'itself'],
}
const full = {
  story: 'all machines are replaced, and the mesh grows to five and',
  replaced: ['run', 'stop', 'kill'],
  added: ['new-4', 'new-5'],
  removed: ['run', 'itself', 'run', 'run'],
}

for (const { story, replaced, added, removed } of [short, full])
  test.release(
    `nothing confirmed is lost while ${story} shrinks to one`,
    async (tools) => {
      const here = new Neighbourhood(tools)
      const up = (name) => here.up(name, ['--name', name, '--expect-peers', '3'])
      let peers = await Promise.all(['old-1', 'old-2', 'old-3'].map(up))
      await Promise.all(peers.map((peer) => ok(peer.run(['log', 'create', 'counter']))))
      const confirmed = { log: [], news: [], jobs: [] }
      const over = new AbortController()
      tools.use(() => over.abort())
      const load = [0, 1].map((at) => counter(() => (at === 0 ? peers : peers.toReversed()), confirmed, over.signal))
      const goesOn = async () => {
        const before = confirmed.jobs.length
        await until(() => confirmed.jobs.length >= before + 10, 60_000, 'the counter goes on')
      }
      const add = async (name) => {
        const peer = await up(name)
        await until(async () => (await peer.status()).friends >= peers.length, 60_000, `${name} has joined`)
        peers = [...peers, peer]
        await goesOn()
      }
      const remove = async (how) => {
        const [leaving, next] = peers
        if (how === 'kill') await leaving.kill()
        if (how === 'stop') assert.is(await leaving.stop(), 0)
        if (how !== 'run' && how !== 'itself')
          await until(async () => (await next.status()).friends < peers.length - 1, 60_000)
        await ok((how === 'itself' ? leaving : next).run(['peer', 'delete', leaving.name]))
        if (how !== 'kill') assert.is((await leaving.ended).code, 0)
        peers = peers.slice(1)
        await goesOn()
      }

      await goesOn()
      for (const [at, how] of replaced.entries()) {
        await add(`new-${at + 1}`)
        await remove(how)
      }
      for (const name of added) await add(name)
      for (const how of removed) await remove(how)
      over.abort()
      await Promise.all(load)

      const [last] = peers
      const { value: count } = await last.client.log('counter').latest('n', { linearizable: true })
      const read = await ok(last.run(['log', 'read', 'counter', '--from', 'earliest', '--count', `${count}`]))
      const values = linesOf(read.stdout).map(Number)
      assert.equal(
        values,
        Array.from({ length: count }, (_, at) => at + 1),
      )
      assert.equal(
        confirmed.log.filter(([offset, value]) => values[offset] !== value),
        [],
      )
      for (const [name, records] of [
        ['news', last.client.topic('news').subscribe({ from: 'earliest' })],
        ['jobs', last.client.queue('jobs').consume({ concurrency: 50 })],
      ]) {
        const missing = new Set(confirmed[name])
        for await (const record of records) {
          await record.ack()
          if (missing.delete(record.value) && missing.size === 0) break
        }
      }
      assert.match(
        (await ok(last.run(['peer', 'list']))).stdout.toString(),
        new RegExp(String.raw`^PEER.*\n${last.name} \(\w{6}\) +running +disk +jobs, news.* counter +yes\n$`),
      )
      await ok(last.run(['doctor']))
      const again = await here.run(['up', '--data', here.folderOf('old-1')])
      assert.equal([again.code, /was removed from its cluster/.test(again.stderr)], [2, true])
      console.log(
        `confirmed: ${confirmed.log.length} appends, ${confirmed.news.length} publishes, ${confirmed.jobs.length} jobs`,
      )
    },
    { deadlineMs: 280_000 },
  )

test(
  'doctor fails as soon as a voter is away, and log recover goes on when most are gone',
  async (tools) => {
    const here = new Neighbourhood(tools)
    const [a, b, c] = await Promise.all(
      ['a', 'b', 'c'].map((name) => here.up(name, ['--name', name, '--expect-peers', '3'])),
    )
    await ok(a.run(['log', 'create', 'accounts']))
    await until(async () => (await a.client.shortfalls()).length === 0, 30_000, 'all vote')
    await ok(a.run(['log', 'append', 'accounts', '1', '--key', 'ann']))
    await until(() => a.client.log('accounts').latest('ann'), 30_000)
    await c.kill()
    await until(
      async () => /under_replicated\{kind="log"\} 1/.test(await a.client.metrics()),
      30_000,
      'the metric warns',
    )
    const doctor = await a.run(['doctor'])
    assert.is(doctor.code, 1)
    assert.match(doctor.stdout.toString(), /partition 0 of log accounts \(2 of 3\).*\n.*Not running: c /)
    await b.kill()
    await until(async () => (await a.client.shortfalls()).some(({ kind, has }) => kind === 'log' && has === 1), 30_000)
    const refused = await a.run(['peer', 'delete', 'b'])
    assert.equal([refused.code, /log accounts.*force the removal/.test(refused.stderr)], [1, true])
    const unasked = await a.run(['log', 'recover', 'accounts'])
    assert.equal([unasked.code, /continues at offset 1, and loses .* give --yes/.test(unasked.stderr)], [2, true])
    await ok(a.run(['log', 'recover', '--yes']))
    for (const name of ['b', 'c']) await ok(a.run(['peer', 'delete', name]))
    await ok(a.run(['log', 'append', 'accounts', '2', '--key', 'ann', '--expect', '0']))
    assert.is((await ok(a.run(['log', 'read', 'accounts', '--key', 'ann', '--linearizable']))).stdout.toString(), '2\n')
    await ok(a.run(['log', 'create', 'more']))
    await ok(a.run(['doctor']))
  },
  { deadlineMs: 180_000 },
)

test.run()
