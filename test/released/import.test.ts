/**
 * A cluster of 72fd9ca6 has a million waiting messages in 1,000 queues, and one of its three members is absent. Its
 * import is killed 20 times, and loses nothing.
 */
import { fork } from 'node:child_process'
import { once } from 'node:events'
import { cpSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import * as assert from 'uvu/assert'
import { freePort } from '../../sim/bench/systems/daemon.ts'
import { packaged } from '../helper/package.ts'
import { suite, type TestTools } from '../helper/suite.ts'
import { releasedCheckout } from './checkout.ts'

const test = suite('import')
const current = packaged('node/index')
const released = releasedCheckout('72fd9ca6')
const [queueCount, acknowledged, kills] = [Number(process.env.GRAPEVINE_QUEUES ?? 1_000), 100, 20]
/** One queue has half of the messages. Every tenth queue has had a consumer. */
const waiting = Array.from({ length: queueCount }, (_, at) => [`jobs-${at}`, at === 0 ? 500 * queueCount + 500 : 500])
const consumed = waiting.filter((_, at) => at % 10 === 0).map(([name]) => [name, acknowledged])
const sent = waiting.map(([name, count], at) => [name, count + (at % 10 === 0 ? acknowledged : 0)])

async function start(entry: string, options: object, use: TestTools['use']) {
  const child = fork(join(import.meta.dirname, 'import-member.ts'), [entry, JSON.stringify(options)])
  const exited = once(child, 'exit')
  const next = (kind: string) =>
    new Promise((resolve, reject) => {
      child.on('message', (message) => kind in message && resolve(message[kind]))
      exited.then(([code]) => code !== null && reject(new Error(`a member has exited with ${code}`)))
    })
  const kill = async () => {
    child.kill('SIGKILL')
    await exited
  }
  const ask = (step: string, input: unknown) => {
    child.send({ step, input })
    return next('result')
  }
  use(kill)
  await next('result')
  return { kill, ask, progress: () => next('event') }
}

async function importKilled({ dir, use }: TestTools): Promise<void> {
  const addresses = await Promise.all([0, 1, 2].map(async () => `/ip4/127.0.0.1/tcp/${await freePort()}`))
  const startAll = (entry: string, folder: string, numbers: number[]) =>
    Promise.all(
      numbers.map((at) => {
        const others = addresses.filter((_, other) => other !== at)
        return start(entry, { data: join(folder, String(at)), listen: [addresses[at]], join: others }, use)
      }),
    )
  const killAll = (members) => Promise.all(members.map(({ kill }) => kill()))
  const [folder, copy] = [dir(), dir()]

  const old = await startAll(join(released.path, 'node/index.ts'), folder, [0, 1, 2])
  for (const member of old) await member.ask('meet', 2)
  await old[2].ask(
    'send',
    sent.map(([name, count]) => [name, 0, count / 2]),
  )
  await old[2].kill()
  await old[0].ask(
    'send',
    sent.map(([name, count]) => [name, count / 2, count]),
  )
  const before = await old[1].ask('take', consumed)
  await killAll(old)
  cpSync(folder, copy, { recursive: true })

  let begun = performance.now()
  const secondsSince = () => Math.round((performance.now() - begun) / 1_000)
  const undisturbed = await startAll(current, copy, [0, 1])
  await undisturbed[0].ask('count', waiting)
  console.log(`The import took ${secondsSince()} s.`)
  await killAll(undisturbed)

  begun = performance.now()
  const members = await startAll(current, folder, [0, 1])
  for (let kill = 0; kill < kills; kill++) {
    // A member reports progress only while the import is running.
    await Promise.race(members.map(({ progress }) => progress()))
    await sleep(10 * kill)
    const victims = [[0], [1], [0, 1]][kill % 3]
    await killAll(victims.map((at) => members[at]))
    for (const [index, member] of (await startAll(current, folder, victims)).entries()) members[victims[index]] = member
  }
  const total = waiting.reduce((sum, [, count]) => sum + count, 0)
  assert.is(await members[0].ask('count', waiting), total)
  console.log(`With ${kills} kills, it took ${secondsSince()} s.`)

  const [returned] = await startAll(current, folder, [2])
  await returned.ask('meet', 2)
  const after = await returned.ask('take', waiting)
  for (const [name, count] of sent) {
    const numbers = new Set([...(before[name] ?? []), ...after[name]])
    assert.is(numbers.size, count, `${name} has delivered each message`)
  }
  const none = waiting.map(([name]) => [name, 0])
  assert.is(await members[1].ask('count', none), 0)
}

const name = 'an import that is killed again and again delivers each waiting message once'
if ('missing' in released) test.skip(name, released.missing)
else test(name, importKilled, { deadlineMs: 1_800_000 })

test.run()
