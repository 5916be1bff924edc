/** Options from the environment and from a file. */
import { mkdirSync, writeFileSync } from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import os, { homedir } from 'node:os'
import { join } from 'node:path'
import * as assert from 'uvu/assert'
import { pathOf } from '../../cli/help/example.ts'
import { commandFirst } from '../../cli/options/leading-options.ts'
import { actionsOf, grapevine } from '../../cli/program.ts'
import { isError } from '../../node/index.ts'
import { linesOf, Neighbourhood, ok } from '../helper/process.ts'
import { suite, type TestTools } from '../helper/suite.ts'

const test = suite('cli config')

/** The options that a command line has with this file, and its refusal. */
async function optionsWith(file: string, ...args: string[]): Promise<Record<string, unknown>> {
  const program = grapevine()
  let found = {}
  for (const command of actionsOf(program))
    command.action(() => {
      const { defaults: _, config: __, ...options } = command.optsWithGlobals()
      found = { command: pathOf(command), ...options }
    })
  await program.parseAsync([...args, '--config', file], { from: 'user' })
  return found
}

async function refusalOf(file: string, ...args: string[]): Promise<string> {
  const error = await optionsWith(file, ...args).catch((reason) => reason)
  assert.ok(isError(error, 'InvalidOption'), JSON.stringify(error))
  return error.message
}

function fileIn({ dir }: TestTools, text: string | Buffer): string {
  const file = join(dir(), 'config.yaml')
  writeFileSync(file, text)
  return file
}

const environment = ({ use }: TestTools, variables: Record<string, string>) => {
  Object.assign(process.env, variables)
  use(() => {
    for (const name of Object.keys(variables)) delete process.env[name]
  })
}

test('the command line counts before the environment, and that before the file', async (tools) => {
  const file = fileIn(tools, 'data: vine\napi: 127.0.0.1:1\nsub: { from: earliest, count: 5 }\n')
  const folder = join(file, '../vine')
  const sub = (...args: string[]) => optionsWith(file, 'sub', 'a', ...args)
  const base = { command: 'sub', discovery: true }
  assert.equal(await sub(), { ...base, data: folder, api: '127.0.0.1:1', from: 'earliest', count: 5 })
  // Neither `from` nor the peer of the file is in the way of what is asked for.
  assert.equal(await sub('--last', '2', '--data', '/x'), { ...base, data: '/x', last: 2, count: 5 })
  environment(tools, { GRAPEVINE_DATA: '/e', GRAPEVINE_API: '' })
  assert.equal(await sub('--count', '1'), { ...base, data: '/e', from: 'earliest', count: 1 })
  environment(tools, { GRAPEVINE_API: '127.0.0.1:2' })
  assert.is((await sub()).api, '127.0.0.1:2')
  assert.is((await optionsWith(file, 'up')).api, undefined)
  assert.is((await optionsWith(file, 'up', '--ephemeral')).data, undefined)
})

test('a data directory does not cancel the address on which `up` serves its API', async (tools) => {
  const file = fileIn(tools, 'up: { api: 127.0.0.1:1 }\n')
  assert.is((await optionsWith(file, 'up', '--data', '/x')).api, '127.0.0.1:1')
  environment(tools, { GRAPEVINE_UP_API: '127.0.0.1:2' })
  assert.is((await optionsWith(file, 'up', '--data', '/x')).api, '127.0.0.1:2')
})

test('the section of a command counts before those around it, and lists are replaced', async (tools) => {
  const text = `
    data: ~/vine
    no-discovery: true
    open: true
    join: [dns:a, dns:b]
    queue:
      visibility: 1m
      send: { visibility: 2m, header: [a=1, b=2] }
    group:
      max: 3
      dead: { max: 4 }
    top: { sort: [sent, lag] }
    up: { api: '127.0.0.1:7000', max-age: 30d, mesh: 0123 }`
  const file = fileIn(tools, text)
  const send = await optionsWith(file, 'queue', 'send', 'jobs', 'x', '--join', 'dns:c')
  assert.equal([send.visibility, send.header, send.join], [120_000, { a: '1', b: '2' }, ['dns:c']])
  assert.equal([send.discovery, send.open, send.data], [false, true, join(homedir(), 'vine')])
  const stats = await optionsWith(file, 'queue', 'set', 'jobs', '--data', '/')
  assert.equal([stats.visibility, stats.join], [60_000, ['dns:a', 'dns:b']])
  const max = async (name: string) => (await optionsWith(file, 'group', name, 't', 'g', '--data', '/')).max
  assert.equal([await max('dead'), await max('redrive')], [4, 3])
  assert.equal((await optionsWith(file, 'top', '--data', '/')).sort, ['sent', 'lag'])
  const set = await optionsWith(fileIn(tools, 'keep: 3\ntopic: { set: { max-age: 7d } }'), 'topic', 'set', 'a')
  assert.equal([set.keep, set.maxAge], [undefined, 7 * 86_400_000])
  const up = await optionsWith(file, 'up')
  assert.equal([up.api, up.maxAge, up.mesh], ['127.0.0.1:7000', 30 * 86_400_000, '0123'])
})

test('a folder in a missing home directory is refused with the cause', async (tools) => {
  const file = fileIn(tools, 'data: ~/vine\n')
  const setHome = (find: () => string) => {
    os.homedir = find
    syncBuiltinESMExports()
  }
  const real = os.homedir
  tools.use(() => setHome(real))
  setHome(() => {
    throw new Error('uv_os_homedir returned ENOENT')
  })
  assert.match(await refusalOf(file, 'up'), '`data`: this user has no home directory')
})

test('a section applies to its noun or verb, and some commands ignore a top-level value', async (tools) => {
  const text = `
    max-bytes: 1GB
    topic: { set: { max-age: 7d } }
    group: { max: 3, dead: { max: 4 } }
    user: { namespace: shop }`
  const file = fileIn(tools, text)
  const { maxAge, maxBytes } = await optionsWith(file, 'topic', 'set', 'a')
  assert.equal([maxAge, maxBytes], [7 * 86_400_000, undefined])
  const max = async (verb: string) => (await optionsWith(file, 'group', verb, 't', 'g')).max
  assert.equal([await max('dead'), await max('redrive')], [4, 3])
  assert.is((await optionsWith(file, 'user', 'clear-permissions', 'ann')).namespace, 'shop')
  assert.is((await optionsWith(file, 'queue', 'create', 'jobs')).maxBytes, undefined)
})

test('a mistake in the file is named with its line, for every command', async (tools) => {
  const mistakes: [text: string, says: RegExp][] = [
    ['quiet: true\nmax_age: 30d', /config\.yaml:2: no command has an option `max_age`: write `max-age`$/],
    ['sub:\n  exec: x', /:2: `grapevine sub` does not have an option `exec`$/],
    ['\nsbu:\n  from: x', /:2: there is no command `grapevine sbu`$/],
    ['config: x', /`config`/],
    ['sub:\n  count: many', /:2: `count`: Give a whole number/],
    ['sub:\n  count: [1, 2]', /:2: `count`: takes one value/],
    ['sub:\n  json: "yes"', /:2: `json`: the value must be true or false/],
    ['sub:\n  key: true', /:2: `key`: the value must be a string or a number/],
    ['sub:\n  key:', /:2: `key` has no value/],
    ['sub:\n  key: {a: 1}', /:2: there is no command `grapevine sub key`/],
    ['a: b: c', /:1: .*mapping/i],
    ['quiet: true\nquiet: true', /:2: .*unique/],
    ['- quiet', /:1: give each option as/],
  ]
  for (const [text, says] of mistakes) assert.match(await refusalOf(fileIn(tools, text), 'status'), says)
  assert.match(await refusalOf('/nowhere/config', 'status'), '/nowhere/config cannot be read')
})

test('the file is read as people save it', async (tools) => {
  const text = '# für alle\nquiet: true\nsub:\n  key: "é"\n'
  const utf16 = Buffer.from(`\ufeff${text}`, 'utf16le')
  const saved = [
    text,
    text.replaceAll('\n', '\r\n'),
    text.replaceAll('\n', '\r'),
    `\ufeff${text}`,
    utf16,
    Buffer.from(utf16).swap16(),
  ]
  for (const bytes of saved) {
    const { key, quiet } = await optionsWith(fileIn(tools, bytes), 'sub', 'a')
    assert.equal([key, quiet], ['é', true])
  }
  for (const nothing of ['', '# nothing yet\n', '---\n'])
    assert.is((await optionsWith(fileIn(tools, nothing), 'sub', 'a')).key, undefined)
  assert.match(await refusalOf(fileIn(tools, Buffer.from(text, 'latin1')), 'status'), 'not UTF-8')
  assert.match(await refusalOf(fileIn(tools, utf16.subarray(2)), 'status'), 'without a byte order mark')
})

test('options may stand before the command', () => {
  const program = grapevine()
  const moved = (line: string) => commandFirst(program, line.split(' ')).join(' ')
  assert.is(moved('--data d --quiet queue list --json'), 'queue list --data d --quiet --json')
  assert.is(moved('--api=h:1 sub a'), 'sub --api=h:1 a')
  for (const same of ['--version', '--nope sub a', 'sub --data d', '--data d', '--help']) assert.is(moved(same), same)
})

test(
  'commands find the peer through the file, and help works whatever is in it',
  async (tools) => {
    const here = new Neighbourhood(tools)
    const peer = await here.up('only', ['--no-discovery'])
    const folder = join(here.root, 'config', 'grapevine')
    mkdirSync(folder, { recursive: true })
    const configure = (text: string) => writeFileSync(join(folder, 'config.yaml'), text)
    // What a peer of its own would join does not matter beside one that runs.
    configure(`data: ${peer.data}\njoin: /ip4/127.0.0.1/tcp/1\nmesh: ours\nsub: { last: 1, idle: 1s }\n`)
    await ok(here.run(['pub', 'a', 'x', 'y']))
    assert.equal(linesOf((await ok(here.run(['sub', 'a']))).stdout), ['y'])
    const asked = await here.run(['sub', 'a', '--join', 'dns:other'])
    assert.equal([asked.code, asked.stderr.includes('and --join')], [2, true])

    configure('nonsense: 1\n')
    assert.is((await here.run(['status'])).code, 2)
    await ok(here.run(['status', '--help']))
    await ok(here.run(['--version']))
  },
  { deadlineMs: 90_000 },
)

test.run()
