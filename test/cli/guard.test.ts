/** The text of users stays text, their secrets stay out of the output, and a start names the logins that it sets. */
import { spawnSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import * as assert from 'uvu/assert'
import { shownOf } from '../../cli/command/dev.ts'
import { readConfig } from '../../cli/config/file.ts'
import { shownTokenOf } from '../../cli/connect/api.ts'
import { applyAtStart, readDefinitions } from '../../cli/definitions.ts'
import { grapevine } from '../../cli/program.ts'
import { backlogFindings } from '../../node/base/diagnosis/backlog.ts'
import { connectPeer, createPeer, encodeInvite } from '../../node/index.ts'
import { startCluster } from '../../node/testing.ts'
import { parseScenario } from '../../sim/scenario/scenario.ts'
import { outcomeOf } from '../gateway/guard/tools.ts'
import { peerOf } from '../helper/mesh.ts'
import { suite } from '../helper/suite.ts'

const test = suite('cli/guard')

async function stderrOf(act) {
  let text = ''
  const { write } = process.stderr
  process.stderr.write = (part) => {
    text += part
  }
  await act().finally(() => {
    process.stderr.write = write
  })
  return text
}

test("a shell reads a client's id in the doctor's advice as one argument", () => {
  for (const name of ['hall 1; echo second', "it's $(echo a) `echo b` \\", 'a\n\u001b[2Kb', '--data=x', '*']) {
    const session = { namespace: 'a b', name, backlog: 1, oldestAgeMs: 1e9, offlineMs: 1e9 }
    const inventory = { peers: [], queues: [], logs: [], subscriptions: [], sessions: [session] }
    const advice = Object.values(backlogFindings({ inventory })[0])
      .find((text) => /^Reconnect/.test(text))
      .split('`')[1]
    const { stdout } = spawnSync('sh', ['-c', `grapevine() { printf '%s|' "$@"; }; ${advice}`], { encoding: 'utf8' })
    const words = name.startsWith('-') ? `--namespace|a b|--|${name}` : `${name}|--namespace|a b`
    assert.is(stdout, `subject|unsubscribe|${words}|`)
  }
})

test('every reader of YAML refuses unknown tags and aliases that multiply, and quotes no value', async ({ dir }) => {
  const path = join(dir(), 'file.yaml')
  const nested = (of) =>
    ['a0: &a0 { a: b }', ...Array.from({ length: 40 }, (_, at) => `a${at + 1}: &a${at + 1} ${of(`*a${at}`)}`)].join(
      '\n',
    )
  for (const [text, expected] of [
    ['users:\n  - password: !ENV hidden', /:2.*the tag is unknown/],
    ['mesh: !hidden', /the tag is unknown/],
    ['up: !include { a: hidden }', /the tag is unknown/],
    ['mesh: *hidden', /Unresolved alias/],
    ['mesh: |hidden', /Block scalar/],
    ['a: 1\na: 2', /:2.*unique/],
    ['queues:\n  - name:\u00a0hidden\n    maxReceives: 3', /:2.*no-break .* U\+00A0/],
    ['up:\n\u00a0\u00a0mesh: hidden', /:2.*no-break/],
    ['queues:\n  -\u00a0name: hidden', /:2.*no-break/],
    ['a: |\n  text\nmesh: hidden\u200b\n', /:3.*invisible space U\+200B/],
    ['a: b\n  \u202fc: hidden', /:2.*U\+202F/],
    ['{\n\u00a0"mesh": "hidden" }', /:2.*no-break/],
    ['```yaml\nmesh: hidden\n```\n', /:1.*code fence/],
    ['mesh: hidden\n```\n', /:2.*code fence/],
    ['mesh: \u201chidden\u201d', /typographic quote U\+201C/],
    ['queues:\n  \u2013 name: hidden', /:2.*typographic dash/],
    ['up: &a { up: *a }', /its own anchor/],
    [nested((alias) => `{ a: ${alias}, b: ${alias} }`), /too much data/],
    [nested((alias) => `{ <<: [${alias}, ${alias}] }`), /too much data/],
  ]) {
    writeFileSync(path, text)
    for (const read of [readDefinitions, async () => readConfig(path), async () => parseScenario(text)]) {
      const outcome = await outcomeOf(read(path))
      assert.match(outcome, expected)
      assert.not.match(outcome, 'hidden')
    }
  }
  writeFileSync(
    path,
    '\ufeff# a:\u00a0b\nqueues:\n  - "\u00a0a"\n  - 1\u00a0kg \u2013 it\u2019s\n  - |\n    ```\u00a0\n',
  )
  assert.equal((await readDefinitions(path)).definitions.queues, [
    '\u00a0a',
    '1\u00a0kg \u2013 it\u2019s',
    '```\u00a0\n',
  ])
  writeFileSync(path, 'x: &x { a: !!str 1 }\ny: &y { b: 2 }\nqueues: [{ <<: *x, c: *y }, { <<: [*x, *y], b: 3 }]')
  assert.equal((await readDefinitions(path)).definitions.queues, [
    { a: '1', c: { b: 2 } },
    { a: '1', b: 3 },
  ])
})

test('a start names each login that its definitions bring back, in both formats', async ({ use }) => {
  const users = ['annie', 'bobby', 'carol'].map((name) => ({ name, password: 'leaked' }))
  for (const definitions of [{ users }, { rabbit_version: '4.0.0', users }]) {
    const peer = await peerOf(use)
    const start = () => stderrOf(() => applyAtStart(peer, { definitions, explain: (error) => error }))
    await start()
    await peer.users.remove('annie')
    await peer.users.setPassword('bobby', 'new')
    const told = await start()
    assert.match(told, 'created the user annie')
    assert.match(told, definitions.rabbit_version ? 'skipped user bobby' : 'changed the user bobby (password)')
    assert.not.match(told, /carol|leaked/)
  }
})

test('errors and the greeting hold no secret', async ({ use }) => {
  const invite = encodeInvite({ addresses: ['/ip4/127.0.0.1/tcp/1'], secret: 'hidden' })
  assert.not.match(await outcomeOf(createPeer({ join: [`"${invite}"`] })), invite.slice(-12))
  assert.not.match(await outcomeOf(connectPeer({ api: 'ann:hidden@', token: 'a' })), 'hidden')
  for (const args of [['--user', 'ann=hidden'], ['--mehs=hidden'], ['--mesh', 'a', 'hidden']]) {
    const told = await stderrOf(() => outcomeOf(grapevine().parseAsync(['up', ...args], { from: 'user' })))
    assert.match(told, 'error:')
    assert.not.match(told, 'hidden')
  }
  const { env } = process
  use(() => Object.assign(process, { env }))
  process.env = {}
  assert.is(shownTokenOf({ token: 'local' }, '127.0.0.1:0'), 'local')
  assert.not.match(shownTokenOf({ token: 'hidden' }, '0.0.0.0:0?plain'), 'hidden')
  assert.not.match(shownTokenOf({ token: 'hidden', remote: 'https://peer' }), 'hidden')
  process.env = { GRAPEVINE_TOKEN: 'hidden' }
  assert.not.match(shownTokenOf({ token: 'hidden' }), 'hidden')
})

test('dev logs no token that was given, and no login that works from another machine', async ({ use }) => {
  const cluster = use(await startCluster({ serve: ['mqtt'] }))
  const headers = { 'content-type': 'application/json', 'x-forwarded-for': '192.0.2.1' }
  for (const [run, showsToken, remoteStatus] of [
    [{}, true, 200],
    [{ isExposed: true }, false, 401],
    [{ isExposed: true, json: true }, true, 200],
    [{ isExposed: true, json: true, hasToken: true }, false, 401],
  ]) {
    const { env, page } = shownOf(cluster, run)
    const body = JSON.stringify({ word: page.split('#')[1] })
    const { status } = await fetch(new URL('/v1/session', page), { method: 'POST', headers, body })
    assert.equal(['GRAPEVINE_TOKEN' in env, status], [showsToken, remoteStatus], JSON.stringify(run))
  }
})

test('the refusals of --production name flags', async ({ use, dir }) => {
  // `up` leaves its signal handlers behind.
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) {
    const count = process.listenerCount(signal)
    use(() =>
      process
        .listeners(signal)
        .slice(count)
        .map((listener) => process.off(signal, listener)),
    )
  }
  const up = (...more) =>
    outcomeOf(grapevine().parseAsync(['up', '--production', '--data', dir(), ...more], { from: 'user' }))
  assert.match(await up('--mesh', ''), ': --production needs a cluster secret: set --mesh,')
  assert.match(await up('--mesh', 'ours', '--no-never-alone'), ': --production turns on --never-alone:')
})

test.run()
