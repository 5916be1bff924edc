/** Temporary queues in a mesh with a peer of the released version, which keeps their topics like its own. */
import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { promisify } from 'node:util'
import * as assert from 'uvu/assert'
import { eventsOf, peerOf } from '../helper/mesh.ts'
import { suite, type TestTools } from '../helper/suite.ts'
import { until } from '../helper/until.ts'
import { temporaryOf } from '../messaging/queue/temporary-queues.ts'
import { releasedCheckout } from './checkout.ts'

const test = suite('released mesh')
const run = promisify(execFile)

async function answerBeside(released: string, { use, dir }: TestTools): Promise<void> {
  const folder = dir()
  const env = { ...process.env, XDG_RUNTIME_DIR: folder, XDG_DATA_HOME: folder, TMPDIR: folder }
  const main = join(released, 'cli/main.ts')
  const place = ['--data', join(folder, 'old')]
  const old = execFile(process.execPath, [main, 'up', '--json', '--no-discovery', ...place], { env })
  use(() => old.kill('SIGKILL'))
  const said: string[] = []
  old.stdout?.on('data', (line) => said.push(String(line)))
  await until(() => said.length > 0, 20_000, 'the released peer has started')
  const addresses = JSON.parse(said[0]?.split('\n')[0] ?? '').addresses.slice(0, 1)

  const [one, two] = await Promise.all([peerOf(use, { join: addresses }), peerOf(use, { join: addresses })])
  const events = [eventsOf(one), eventsOf(two)]
  await until(async () => (await one.friends()).length === 2, 20_000, 'the peers are friends')
  const [atOne, atTwo] = [temporaryOf(one), temporaryOf(two)]
  const [requests, replies] = [await atOne?.declare('requests'), await atTwo?.declare(undefined)]
  await one.exchange('news', { type: 'fanout' })
  await replies?.bind('news')
  requests?.consume({
    hasRoom: () => true,
    onRecord: ({ value, headers }) => void atOne?.send(headers.to ?? '', value),
  })
  const got: string[] = []
  replies?.consume({ hasRoom: () => true, onRecord: ({ value }) => got.push(Buffer.from(value).toString()) })
  const sent = Array.from({ length: 200 }, (_, n) => `request ${n}`)
  for (const text of sent) void atTwo?.send('requests', Buffer.from(text), { headers: { to: replies?.name ?? '' } })
  await until(() => got.length === sent.length, 10_000, 'all replies')
  assert.equal(got, sent)
  await (await one.exchange('news')).publish('to all')
  await until(() => got.at(-1) === '"to all"', 10_000, 'the news')

  const { stdout } = await run(process.execPath, [main, 'topics', '--json', ...place], { env })
  assert.equal(JSON.parse(stdout), [], 'the released peer shows none of it')
  const offences = events.flat().filter(({ type }) => type === 'misbehaved' || type === 'refused')
  assert.equal(offences, [])
  assert.is(old.exitCode, null)
  assert.not(said.join('').includes('misbehaved'), said.join(''))
}

const name = 'messages to temporary queues travel beside an older peer, which is not disturbed'
const released = releasedCheckout()
if ('missing' in released) test.skip(name, released.missing)
else test(name, (tools) => answerBeside(released.path, tools), { deadlineMs: 60_000 })

test.run()
