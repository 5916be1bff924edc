/** Files as people save them, through the commands that read them. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import * as assert from 'uvu/assert'
import { user } from '../../cli/options/argument.ts'
import { importDefinitions } from '../../node/amqp.ts'
import { passwordsOf } from '../../node/gateway/users.ts'
import { lower } from '../cluster/registry/registries.ts'
import { peerOf } from '../helper/mesh.ts'
import { linesOf, Neighbourhood, ok } from '../helper/process.ts'
import { refusal } from '../helper/refusal.ts'
import { suite } from '../helper/suite.ts'

const test = suite('cli')
const latin1 = (text: string) => Buffer.from(text, 'latin1')

function fileIn(folder: string, name: string, content: string | Buffer): string {
  writeFileSync(join(folder, name), content, { mode: 0o600 })
  return join(folder, name)
}

test(
  'long ids, blank last lines and trailing commas are taken, and a file in Windows-1252 sends nothing',
  async (tools) => {
    const here = new Neighbourhood(tools)
    const peer = await here.up('only', ['--no-discovery'])
    const file = (name: string, content: string | Buffer) => ['--file', fileIn(here.root, name, content)]
    const ids = '{"id":1234567890123456789}\n{"id":1234567890123456790}\n{"id":1.0}\n'
    await ok(peer.run(['pub', 't', '--key-field', 'id', ...file('ids.jsonl', ids)]))
    await ok(peer.run(['pub', 't', '--key-field', 'id', ...file('comma.json', '[\n  {"id": 1},\n  {"id": 2},\n]\n')]))
    const keys = await ok(peer.run(['sub', 't', '--from', 'earliest', '--count', '5', '--format', '%k\\n']))
    assert.equal(linesOf(keys.stdout).sort(), ['1', '1', '1234567890123456789', '1234567890123456790', '2'])

    await ok(peer.run(['log', 'create', 'names']))
    for (const command of [
      ['queue', 'send', 'jobs'],
      ['log', 'append', 'names'],
    ]) {
      const refused = await peer.run([...command, ...file('names.txt', latin1('Ann\r\nJos\xe9\r\n'))])
      assert.is(refused.code, 1)
      assert.match(refused.stderr, /nothing was sent.*\n.*line 2 .*not UTF-8/)
      const sent = await ok(peer.run([...command, ...file('blank.txt', 'a.png\r\nb.png\r\n\r\n \r\n')]))
      assert.match(sent.stderr, /^(sent 2, confirmed 2|appended 2 records)\n$/)
    }
    const jobs = await ok(peer.run(['queue', 'browse', 'jobs']))
    assert.equal(linesOf(jobs.stdout), ['a.png', 'b.png'])

    const blank = await ok(peer.run(['pub', 'piped', '--quiet'], 'a\n\n'))
    assert.match(blank.stderr, 'the input has 1 blank line')
    const cut = await peer.run(['pub', 'piped', '--quiet'], '[\n1,\n2,\n{"cut')
    assert.is(cut.code, 1)
    assert.match(cut.stderr, /^published 2, confirmed 2\n.*value 3 of the JSON, which ends in line 4/)
  },
  { deadlineMs: 240_000 },
)

test(
  'definitions keep long ids in bindings, and a stray comma or another encoding is named',
  async (tools) => {
    const here = new Neighbourhood(tools)
    const peer = await here.up('only', ['--no-discovery'])
    const run = (content: string | Buffer) => peer.run(['exchange', 'import', fileIn(here.root, 'all.json', content)])
    assert.match(
      (await run('{"queues": [\n{"name": "a,]"},\n]}')).stderr,
      'line 2 has a comma before a closing bracket',
    )
    assert.match((await run(latin1('{"queues": [{"name": "caf\xe9"}]}'))).stderr, 'not UTF-8')
    const binding = '{"source":"e","destination":"q","arguments":{"tenant":1234567890123456789}}'
    await ok(run(`{"exchanges":[{"name":"e","type":"headers"}],"queues":[{"name":"q"}],"bindings":[${binding}]}`))
    assert.match((await ok(peer.run(['exchange', 'list']))).stdout.toString(), 'tenant=1234567890123456789')
  },
  { deadlineMs: 240_000 },
)

test('an import that fails midway says that it has changed nothing', async ({ use }) => {
  const peer = await peerOf(use)
  const definitions = { exchanges: [{ name: 'e', type: 'fanout' }], queues: [{ name: 'a' }, { name: 'b' }] }
  lower(use, { registryEntriesMax: 0 })
  const error = await refusal(importDefinitions({ peer, definitions }))
  assert.is(error.code, 'RegistryFull')
  assert.match(error.message, 'Nothing was changed')
})

test('users are read however the file was saved, and a line that may mean two things is refused', async ({ dir }) => {
  const read = async (content: string | Buffer) => [...(await passwordsOf(fileIn(dir(), 'users', content))).value]
  const both = [
    ['shop', 'pä#s s:1'],
    ['ann', 'x'],
  ]
  const text = '# people\r\n shop : pä#s s:1 \r\nann:\tx\r\n\r\n'
  for (const saved of [text, text.replaceAll('\r\n', '\r'), Buffer.from(`\ufeff${text}`, 'utf16le')])
    assert.equal(await read(saved), both)
  assert.equal(Object.entries(user(text)), both)
  assert.match((await refusal(read(latin1(text)))).message, /users cannot be read: it is not UTF-8/)
  assert.match((await refusal(read('ann:x\nshop:secret # the shop'))).message, /users:2 has a # after a space/)
  assert.throws(() => user('shop:secret # the shop'), /comment/)
})

test('a file of hashes is never read as passwords', async ({ dir }) => {
  const read = (password: string) => passwordsOf(fileIn(dir(), 'users', `# devices\nsensor:${password}\n`))
  const digits = 'c2FsdHNhbHRzYWx0c2FsdHNhbHRzYWx0'
  const schemes = ['$7$101$', '$6$', '$2y$05$', '$apr1$', '$argon2id$v=19$', '{SHA}', '{SSHA512}', 'PBKDF2$sha256$901$']
  const others = [
    `pbkdf2_sha256$1$${digits}`,
    `SCRAM-SHA-256$4096:${digits}`,
    `ENC(${digits})`,
    `realm:${'a1'.repeat(16)}`,
  ]
  for (const hash of [...schemes.map((scheme) => scheme + digits), ...others])
    assert.match((await refusal(read(hash))).message, /users:2 has a hash/)
  for (const password of ['$ecret$', '$1million', '{open}sesame', 'a1'.repeat(32), digits])
    assert.is((await read(password)).value.get('sensor'), password)
})

test.run()
