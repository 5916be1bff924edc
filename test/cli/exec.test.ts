/** Commands that `--exec` runs: what cannot run stops at once, and whatever a publisher wrote reaches them. */
import { spawnSync } from 'node:child_process'
import { chmodSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import * as assert from 'uvu/assert'
import { cellOf, escaped } from '../../cli/output.ts'
import { exec } from '../../cli/process/exec.ts'
import { assertRunnable } from '../../cli/process/runnable.ts'
import { linesOf, Neighbourhood, ok } from '../helper/process.ts'
import { refusal } from '../helper/refusal.ts'
import { suite } from '../helper/suite.ts'
import { until } from '../helper/until.ts'

const test = suite('cli')
const nothing = new Uint8Array(0)

test('a command is known not to run before it is tried, and is never taken for one that fails', async ({ dir }) => {
  const folder = dir()
  const script = (name: string, text: string, mode = 0o755) => {
    writeFileSync(join(folder, name), text)
    chmodSync(join(folder, name), mode)
    return `'${join(folder, name)}'`
  }
  const works = script('my job.sh', '#!/bin/sh\nexit 127\n')
  const broken: [command: string, says: RegExp][] = [
    ['no-such-command', /no command no-such-command/],
    ['cat | no-such-command 2>&1', /no command/],
    ['A=1 timeout 5 no-such-command', /no command/],
    ['"$PWD"/no-such-file --now', /there is no/],
    [script('plain.sh', 'echo\n', 0o644), /not executable/],
    [script('windows.sh', '#!/bin/sh\r\necho\r\n'), /Windows line endings/],
    [script('python.sh', '#!/usr/bin/env no-such-python\n'), /no-such-python/],
    [folder, /is a directory/],
    ['if true', /yntax/],
  ]
  for (const [command, says] of broken) {
    const refused = await refusal(assertRunnable(command))
    assert.is(refused.code, 'InvalidOption')
    assert.match(refused.message, says)
  }
  const running = [works, 'read -r x; test "$x" = odd && exit 127', 'f() { cat; }; f', '! false', 'sh -c "exit 126"']
  for (const command of running) {
    await assertRunnable(command)
    await assertRunnable(command, true)
  }
  // Only its end tells whether it was needed.
  const optional = 'no-such-command || true'
  await assertRunnable(optional)
  assert.is((await exec(optional, { value: nothing, env: {}, stdout: 'output' })).exitCode, 0)
  await refusal(exec('true; no-such-command', { value: nothing, env: {}, stdout: 'output' }))
  assert.is((await exec(works, { value: nothing, env: {}, stdout: 'output' })).exitCode, 127)
})

test('a command is done when it ends, with all that it wrote, whatever runs on behind it', async ({ use }) => {
  const command = 'sleep 30 & echo $!; head -c 3000000 /dev/zero'
  const { output, ms } = await exec(command, { value: nothing, env: {}, stdout: 'output' })
  const end = output.indexOf('\n')
  use(() => process.kill(Number(output.subarray(0, end))))
  assert.is(output.length - end - 1, 3_000_000)
  assert.ok(ms < 20_000)
})

test('a key for which the environment has no room is left out, and the command runs', async ({ use }) => {
  const names: string[] = []
  use(() => {
    for (const name of names) delete process.env[name]
  })
  // What the command itself needs.
  process.env.FILL_ROOM = 'x'.repeat(1_000)
  const isFull = () => (spawnSync('true').error as NodeJS.ErrnoException | undefined)?.code === 'E2BIG'
  for (const size of [100_000, 10_000, 1_000]) {
    for (let isOver = false; !isOver; ) {
      const name = `FILL_${names.length}`
      names.push(name)
      process.env[name] = 'x'.repeat(size)
      isOver = isFull()
      if (isOver) delete process.env[name]
    }
  }
  delete process.env.FILL_ROOM
  const env = { KEY: 'k'.repeat(4_000), ID: 'f/1' }
  const { output } = await exec('echo "$ID/$KEY"', { value: nothing, env, stdout: 'output' })
  assert.is(output.toString(), 'f/1/\n')
})

test('text that a variable or a terminal does not take is spelled out', async () => {
  const env = { KEY: 'a\0b\n\u001b[2J' }
  const { output } = await exec('printf %s "$KEY"', { value: nothing, env, stdout: 'output' })
  assert.is(output.toString(), 'a␀b\n\u001b[2J')
  const text = '\té\n\u001b[31mred\u001b[0m\u001b]0;title\u0007\u009b2J\r\u202e'
  assert.is(escaped(text), '\té\n\\u001b[31mred\\u001b[0m\\u001b]0;title\\u0007\\u009b2J\\u000d\\u202e')
  assert.ok(escaped(text, true).startsWith('\té\n\u001b[31mred\u001b[0m\\u001b]0;'))
  assert.is(JSON.parse(escaped('"\u007f\u009b"')), '\u007f\u009b')
  assert.is(cellOf('a\nb\tc'), String.raw`a\nb\tc`)
})

test(
  'a consumer and a responder end with 2 where their command cannot run, and no record was tried',
  async (tools) => {
    const here = new Neighbourhood(tools)
    const peer = await here.up('only', ['--no-discovery'])
    await peer.client.topic('jobs').publish('odd', { key: 'a\0\u001b[2Jb' })
    const work = ['consume', 'jobs', '--group', 'work', '--from', 'earliest', '--count', '1']
    for (const command of [
      [...work, '--exec', 'no-such-command'],
      ['respond', 'jobs', '--exec', 'no-such-command'],
    ]) {
      const { code, stderr } = await peer.run(command)
      assert.is(code, 2, stderr)
      assert.match(stderr, 'no command no-such-command')
    }
    const odd = await ok(peer.run([...work, '--exec', 'echo "$GRAPEVINE_ATTEMPT $GRAPEVINE_KEY"; exit 127']))
    assert.equal(linesOf(odd.stdout), ['1 a␀\u001b[2Jb'])
    assert.match(odd.stderr, 'exit 127')
    // Only when it comes to it can be seen that this one is missing.
    const late = await peer.run([...work, '--exec', 'true; no-such-command'])
    assert.is(late.code, 2, late.stderr)

    const responder = peer.start([
      'respond',
      'ask',
      '--exec',
      'sleep 20 & echo "\u001b[2J done"; test -z "$GRAPEVINE_X"',
    ])
    await until(() => responder.errors().includes('responding'), 20_000)
    const asked = await ok(peer.run(['request', 'ask', 'x']))
    assert.is(asked.stdout.toString(), '\u001b[2J done\n')
    await responder.kill()
  },
  { deadlineMs: 120_000 },
)

test.run()
