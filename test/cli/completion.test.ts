/** Completion as the shells ask for it. */
import { spawnSync } from 'node:child_process'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import * as assert from 'uvu/assert'
import { wantedAt } from '../../cli/completion/candidate.ts'
import { grapevine } from '../../cli/program.ts'
import { main, Neighbourhood, ok } from '../helper/process.ts'
import { suite } from '../helper/suite.ts'
import { until } from '../helper/until.ts'

const test = suite('cli completion')

test('the place of the cursor says what may stand there', () => {
  const program = grapevine()
  const at = (line: string) => wantedAt(program, line.split(' '))
  const values = (line: string) => at(line).candidates.map(({ value }) => value)
  assert.ok(['pub', 'queue', 'completion'].every((name) => values('').includes(name)))
  assert.equal(values('queue ').slice(0, 6), ['list', 'show', 'create', 'set', 'delete', 'send'])
  assert.equal([at('queue show ').names, at('user show ').names], ['queues', 'users'])
  assert.equal([at('sub a b ').names, at('pub a b ').names, at('queue ack ').names], ['topics', undefined, 'queues'])
  assert.equal(at('group seek orders '), { candidates: [], names: 'groups', topic: 'orders' })
  assert.equal(values('group seek orders work '), ['earliest', 'latest'])
  assert.equal(
    [values('pub a --codec '), values('sub --from = ')],
    [
      ['json', 'text', 'bytes'],
      ['earliest', 'latest'],
    ],
  )
  assert.equal([at('sub --data ').paths, at('pub a --file ').paths], ['folders', 'files'])
  assert.ok(values('sub a -').includes('--last'))
  // What was given is not offered again, unless it may be repeated.
  const again = values('queue set a --json --join x --visibility 1m --')
  assert.equal(
    ['--json', '--join', '--visibility', '--quiet'].map((name) => again.includes(name)),
    [false, true, false, true],
  )
  assert.equal(values('pub a -- --'), [])
})

/** For each shell, how a script asks for what completes `$line`, one value a line. */
const shells = {
  bash: `
    source <(grapevine completion bash)
    complete_line() { read -ra COMP_WORDS <<< "$1|"; COMP_CWORD=$((\${#COMP_WORDS[@]} - 1))
      COMP_WORDS[COMP_CWORD]=\${COMP_WORDS[COMP_CWORD]%|}; _grapevine; printf '%s\\n' "\${COMPREPLY[@]}"; }`,
  zsh: `
    autoload -Uz compinit; compinit -u -d ./dump
    source <(grapevine completion zsh)
    _describe() { print -rl -- "\${(@)\${(@P)2}%%:*}" }
    _files() { print -rl -- *(N) }
    complete_line() { words=("\${(@s: :)1}"); CURRENT=\${#words}; _grapevine }`,
  fish: `
    grapevine completion fish | source
    function complete_line; complete -C "$argv[1]" | string replace -r '\\t.*' ''; end`,
}

for (const [shell, script] of Object.entries(shells)) {
  const name = `${shell} completes commands, options, files, and topics of the running peer`
  if (spawnSync(shell, ['-c', 'true']).status !== 0) {
    test.skip(name, `there is no ${shell} here`)
    continue
  }
  test(
    name,
    async (tools) => {
      const here = new Neighbourhood(tools)
      const bin = join(here.root, 'bin')
      mkdirSync(bin)
      writeFileSync(join(bin, 'grapevine'), `#!/bin/sh\nexec '${process.execPath}' '${main}' "$@"\n`, { mode: 0o755 })
      writeFileSync(join(here.root, 'settings.yaml'), '')
      const peer = await here.up('only', ['--no-discovery'])
      await ok(peer.run(['pub', 'orders.eu', 'x']))
      const env = {
        ...process.env,
        PATH: `${bin}:${process.env.PATH}`,
        HOME: here.root,
        GRAPEVINE_DATA: peer.data,
      }
      const lines = ['grapevine topi', 'grapevine sub or', 'grapevine sub --la', 'grapevine top --config settings.']
      const calls = lines.map((line) => `complete_line '${line}'`).join('\n')
      const options = { cwd: here.root, env, encoding: 'utf8' } as const
      // Completion gives up on a peer that answers late. On a busy machine, the user presses Tab again.
      const { stdout, stderr } = await until(
        () => {
          const completed = spawnSync(shell, ['-c', `${script}\n${calls}`], options)
          return completed.stdout.includes('orders.eu') && completed
        },
        5_000,
        'the topic is offered',
      )
      const found = stdout.trim().split('\n')
      for (const wanted of ['topic', 'orders.eu', '--last', 'settings.yaml']) assert.ok(found.includes(wanted), stderr)

      await peer.stop()
      const without = spawnSync(join(bin, 'grapevine'), ['__complete', 'sub', ''], options)
      assert.equal([without.status, without.stdout], [0, ''])
    },
    { deadlineMs: 60_000 },
  )
}

test.run()
