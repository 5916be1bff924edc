/** What people see who do not know the commands yet: help, its examples, and suggestions. */
import { spawnSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import * as assert from 'uvu/assert'
import { examples, pathOf } from '../../cli/help/example.ts'
import { commandsElsewhere, suggestionFor } from '../../cli/help/suggestion.ts'
import { actionsOf, grapevine } from '../../cli/program.ts'
import { Neighbourhood } from '../helper/process.ts'
import { suite } from '../helper/suite.ts'

const test = suite('cli help')

/** The arguments that the shell gives to each `grapevine` in a line; nothing else in it runs. */
function argumentsIn(line: string, folder: string): string[][] {
  const log = join(folder, 'log')
  const script = `
    : > '${log}'
    grapevine() { printf '%s\\0' "$@" >> '${log}'; printf '\\n' >> '${log}'; }
    ssh() { shift; "$@"; }
    tail() { :; }
    ${line}`
  const { status, stderr } = spawnSync('bash', ['-c', script], {
    cwd: folder,
    env: { ...process.env, HOME: folder },
    encoding: 'utf8',
  })
  assert.is(status, 0, `${line}: ${stderr}`)
  const calls = readFileSync(log, 'utf8').split('\n').slice(0, -1)
  return calls.map((call) => call.split('\0').slice(0, -1))
}

test('every command has examples, which it accepts and which say its name', async ({ dir }) => {
  const folder = dir()
  const program = grapevine()
  const paths = actionsOf(program).map(pathOf)
  assert.equal(
    paths.filter((path) => examples[path] === undefined),
    [],
  )
  const called: string[] = []
  for (const command of actionsOf(program))
    command.action(() => {
      called.push(pathOf(command))
    })
  for (const [path, lines] of Object.entries(examples))
    for (const line of lines) {
      called.length = 0
      for (const args of argumentsIn(line, folder)) await program.parseAsync(args, { from: 'user' })
      assert.ok(
        called.some((name) => name.startsWith(path)),
        `${line} calls ${called}`,
      )
    }
})

test('commands of other tools lead to those of this one', () => {
  const program = grapevine()
  const paths = actionsOf(program).map(pathOf)
  for (const [elsewhere, here] of commandsElsewhere) {
    assert.ok(paths.includes(here), here)
    assert.not(paths.includes(elsewhere), elsewhere)
    assert.match(suggestionFor(program, [...elsewhere.split(' '), 'orders']) ?? '', `\`grapevine ${here}\``)
  }
  for (const path of paths) assert.is(suggestionFor(program, path.split(' ')), undefined)
})

test('the help groups the commands by noun', () => {
  const program = grapevine()
  const help = program.helpInformation()
  assert.match(help, /^Queues:\n {2}queue +list, show, create, set, delete, send/m)
  assert.match(suggestionFor(program, ['peer', 'set', 'one']) ?? '', 'grapevine up')
})

test(
  'quiet commands print their result and problems, and a wrong one exits with 2',
  async (tools) => {
    const here = new Neighbourhood(tools)
    const peer = await here.up('only', ['--no-discovery'])
    const run = async (...args: string[]) => {
      const { code, stdout, stderr } = await peer.run([...args, '--quiet'])
      return [code, stdout.toString(), stderr]
    }
    assert.equal(await run('pub', 'a', 'x'), [0, '', ''])
    assert.equal(await run('sub', 'a', '--last', '1', '--count', '1'), [0, 'x\n', ''])
    assert.equal(await run('group', 'dead', 'a', 'g').then(([code]) => code), 2)
    const [code, , said] = await run('pub', 'a', '{', '--codec', 'json')
    assert.is(code, 1)
    assert.match(String(said), 'is not JSON')
    const wrong = await here.run(['subscribe', 'a'])
    assert.equal([wrong.code, wrong.stderr], [2, "error: unknown command 'subscribe': did you mean `grapevine sub`?\n"])
  },
  { deadlineMs: 60_000 },
)

test.run()
