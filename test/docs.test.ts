/** Runs the programs and command sessions of the README and the manual. guides.test.ts runs the walkthroughs. */
import { spawn } from 'node:child_process'
import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import * as assert from 'uvu/assert'
import { blocksOf, modules, pages, root, sandbox, textOf, walkthroughsOf } from './helper/manual.ts'
import { main } from './helper/process.ts'
import { suite } from './helper/suite.ts'

const flightsFile = join(root, 'node_modules/vega-datasets/data/flights-200k.json')
const blocks = pages.flatMap((page) => {
  const rest = walkthroughsOf(page).reduce((text, part) => text.replace(part, ''), page.text)
  return blocksOf(rest).map((block) => ({ path: page.path, ...block }))
})
const programs = blocks.filter((block) => block.language === 'ts')
const sessions = blocks.filter((block) => block.language === 'sh')

const test = suite('docs')

/** Runs a command in an empty directory, where its peers find no other peers. Resolves with its exit code and output. */
async function run(
  folder: string,
  command: string,
  args: string[],
): Promise<{ code: number | null; out: string; err: string }> {
  const env = sandbox(folder, main)
  const child = spawn(command, args, { cwd: folder, env, stdio: ['ignore', 'pipe', 'pipe'] })
  let [out, err] = ['', '']
  child.stdout.on('data', (chunk) => {
    out += chunk
  })
  child.stderr.on('data', (chunk) => {
    err += chunk
  })
  const code = await new Promise<number | null>((resolve) => child.once('close', resolve))
  return { code, out, err }
}

/** Writes a program of the manual to a file, with imports that resolve from any directory. */
async function programFile(folder: string, code: string): Promise<string> {
  const file = join(folder, 'program.ts')
  await writeFile(
    file,
    code.replace(/(?<=from )'([^'.]+)'/g, (_, name: string) =>
      JSON.stringify(name.startsWith('node:') ? name : modules[name]),
    ),
  )
  return file
}

test('the README fits on a screen and a half, and its program has two peers pass a record', async ({ dir }) => {
  assert.ok(textOf('README.md').split('\n').length <= 120)
  const [first] = programs
  const folder = dir()
  const { code, out, err } = await run(folder, process.execPath, [await programFile(folder, first?.code ?? '')])
  assert.is(code, 0, err)
  assert.match(out, /stored here and by 1 other peer\n\{ id: 1 \} from 12D3KooW/)
})

test('the test of a program finds its bug under a network partition, and passes once it is fixed', async ({ dir }) => {
  const { code: program = '' } = programs.find(({ code }) => code.includes('world.partition(')) ?? {}
  const [folder, fixedFolder] = [dir(), dir()]
  const found = await run(folder, process.execPath, [await programFile(folder, program)])
  assert.is(found.code, 1, found.err)
  assert.match(found.out, 'FAIL  "all shops agree on a price that was changed on both sides of a partition"')
  const [, fix = ''] = textOf('docs/start/testing.md').match(/The fix: `(.*)`/) ?? []
  const fixed = program.replace(/^ *prices\.set.*the bug.*$/m, fix)
  assert.is.not(fixed, program)
  const passed = await run(fixedFolder, process.execPath, [await programFile(fixedFolder, fixed)])
  assert.is(passed.code, 0, passed.out)
})

for (const [at, { path, code: program }] of programs.slice(1).entries()) {
  // These tests fail on purpose. The test above and sim/story/runners.test.ts run them.
  if (program.includes('// the bug')) continue
  test(`program ${at + 2}, of ${path}, runs`, async ({ dir }) => {
    const folder = dir()
    const { code, err } = await run(folder, process.execPath, [await programFile(folder, program)])
    assert.is(code, 0, err)
  })
}

/** Runs a shell session in an empty directory, while a peer with the default options is running. */
async function play(folder: string, session: string): Promise<{ out: string; err: string }> {
  const script = `
    trap 'kill $(jobs -p); wait' EXIT
    grapevine up &
    until test -f "$XDG_DATA_HOME/grapevine/default/peer.json"; do sleep 0.1; done
    ${session}
  `
  return run(folder, 'bash', ['-c', script])
}

/** The first session that contains these words, without its comments. */
function sessionOf(words: string): string {
  const session = sessions.find(({ code }) => code.includes(words))
  assert.ok(session, `no session contains ${words}`)
  return session.code.replace(/ #.*$/gm, '').trim()
}

test(
  'the three peers of the README keep a message when its peer is killed',
  async ({ dir }) => {
    const { out, err } = await run(dir(), 'bash', ['-c', `${sessionOf('kills peer c')}\nwait`])
    assert.match(err, 'sent 1, confirmed 1')
    assert.match(out, /^hello$/m, err)
  },
  { deadlineMs: 120_000 },
)

test(
  'the monitoring commands and the HTTP API example work',
  async ({ dir }) => {
    const session = sessionOf('grapevine open')
      .replace('grapevine open', 'grapevine open --print')
      .replace('grapevine top', 'grapevine top --once')
      .replace('grapevine demo --seconds 60', 'grapevine demo --seconds 1 --peers 2')
      .replace(
        'grapevine up --monitor 0.0.0.0:9464',
        'grapevine up --ephemeral --monitor 127.0.0.1:0 --json > up.txt &',
      )
    const at = '$XDG_DATA_HOME/grapevine/default'
    const api = `$(sed -E 's/.*"api": *"([^"]*)".*/\\1/' ${at}/peer.json)`
    const asking = sessionOf('/v1/records').replace('DIR', at).replace("'http://127.0.0.1:PORT", `"http://${api}`)
    const { out, err } = await play(
      dir(),
      `${session}
      until grep monitor up.txt; do sleep 0.1; done
      grapevine pub orders one
      ${asking.replace(/'$/, '"')}`,
    )
    assert.match(out, /^http:\/\/127\.0\.0\.1:\d+\/#/m, err)
    assert.match(out, /^PEER +ROLE/m, err)
    assert.match(out, /^Nothing is wrong\.|has found no other peer/m, err)
    assert.match(err, /lost 0/)
    assert.match(out, /"monitor":"127\.0\.0\.1:\d+"/, err)
    assert.match(out, /"records":\[\{"value":"one"/, err)
  },
  { deadlineMs: 120_000 },
)

test(
  'the session about transactions appends a batch and a transaction',
  async ({ dir }) => {
    const { out, err } = await play(dir(), sessionOf('--transaction import'))
    assert.match(out, /^debit\ncredit\n1\n2\n3\n/m, err)
  },
  { deadlineMs: 60_000 },
)

test(
  'the example of definitions is applied and exported',
  async ({ dir }) => {
    const { out, err } = await play(dir(), sessionOf('grapevine apply shop.yaml'))
    assert.match(out, /timeZone"?: "?Europe\/Berlin/, err)
  },
  { deadlineMs: 60_000 },
)

/** GRAPEVINE_SOAK=1 uses all flights. That takes about ten minutes, because each flight starts a process. */
const flightCount = process.env.GRAPEVINE_SOAK === undefined ? 300 : 200_000

test(
  'two processes at the command line run a command for each flight of a file',
  async ({ dir }) => {
    const folder = dir()
    const flights: object[] = JSON.parse(await readFile(flightsFile, 'utf8')).slice(0, flightCount)
    // The index makes each line unique, because some flights are identical.
    const lines = flights.map((flight, at) => JSON.stringify({ at, ...flight }))
    await writeFile(join(folder, 'flights.json'), `${lines.join('\n')}\n`)
    const { out, err } = await play(folder, sessionOf('grapevine consume').replaceAll('--idle 10s', '--idle 5s'))
    const done = (await readFile(join(folder, 'done.txt'), 'utf8')).trimEnd().split('\n')
    const values = done.map((line) => line.slice(2))
    assert.equal(values.sort(), lines.sort(), err)
    const shares = ['A', 'B'].map((by) => done.filter((line) => line.startsWith(by)).length)
    assert.ok(
      shares.every((share) => share > flightCount / 10),
      `shares ${shares}`,
    )
    assert.match(out, new RegExp(`^ *${flightCount}\n`, 'm'))
    assert.match(out, /flights +work +shared +\d +- +0 /)
  },
  { deadlineMs: 120_000 + flightCount * 10 },
)

test.run()
