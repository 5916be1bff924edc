/** Commands as processes: usage, files of a running peer, bytes, ends. What a mesh survives is shown in test/process. */
import { spawn } from 'node:child_process'
import { createHash } from 'node:crypto'
import { existsSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import * as assert from 'uvu/assert'
import { isError } from '../../node/index.ts'
import { main, Neighbourhood, ok, type PeerProcess } from '../helper/process.ts'
import { suite, type TestTools } from '../helper/suite.ts'
import { until } from '../helper/until.ts'

const test = suite('cli')
const alone = ['--no-discovery']
const hashOf = (bytes: Uint8Array) => createHash('sha256').update(bytes).digest('hex')

/** Each of these starts several processes on a machine that may be busy. */
function story(name: string, act: (here: Neighbourhood, tools: TestTools) => Promise<void>): void {
  test(name, (tools) => act(new Neighbourhood(tools), tools), { deadlineMs: 60_000 })
}

story('wrong usage exits with 2 and says what is meant', async (here) => {
  const wrong: [args: string[], says: RegExp][] = [
    [['nope'], /unknown command/],
    [['sub', 'a', '--count', 'x'], /whole number/],
    [['pub', 'a', '--key', 'k', '--key-field', 'f'], /cannot be used/],
    [['pub', 'a b', 'x', '--confirm', '0', ...alone], /topic "a b"/],
    [['pub', 'a', '--file', '/nowhere'], /--file \/nowhere/],
    [['pub', 'a', '--file', '/'], /--file \/ .* directory/],
    [['status', '--data', '/nowhere'], /no such directory/],
    [['queue', 'ack', 'jobs', 'receipt', '--delay', '1m'], /--nack/],
    [['up', '--ephemeral', '--listen', '/ip4/0.0.0.0/tcp/0'], /cluster secret/],
    [['up', '--ephemeral', '--max-age', 'long', ...alone], /730d/],
    [['up', '--ephemeral', '--max-bytes', '10G', ...alone], /10GB/],
    [['up', '--ephemeral', '--api', '0.0.0.0:80', ...alone], /loopback/],
    [['up', '--ephemeral', '--serve', 'sqs', '--users', 'a', '--user', 'b:c', ...alone], /cannot be used/],
    [['up', '--ephemeral', '--serve', 'sqs', '--tls-cert', 'a', ...alone], /need each other/],
  ]
  for (const [args, says] of wrong) {
    const { code, stdout, stderr } = await here.run(args)
    assert.is(code, 2, `${args.join(' ')}: ${stderr}`)
    assert.match(stderr, says)
    assert.is(stdout.length, 0)
  }
})

story('up leaves its API, secret and token for its owner only, and the token stays', async (here) => {
  const peer = await here.up('host', ['--mesh', 'our secret', ...alone])
  const file = (name: string) => join(peer.data, name)
  const announced = JSON.parse(readFileSync(file('peer.json'), 'utf8'))
  assert.equal([announced.pid, announced.id], [peer.pid, peer.id])
  for (const name of ['token', 'mesh', 'peer.json']) assert.is(statSync(file(name)).mode & 0o777, 0o600, name)
  assert.is(readFileSync(file('mesh'), 'utf8'), 'our secret')

  const invite = (await peer.run(['invite'])).stdout.toString().trim()
  assert.match(invite, /^gv1-/)
  const guest = await here.up('guest', ['--ephemeral', '--join', invite, ...alone])
  await guest.event('friend-joined', 10_000)

  assert.is(await peer.stop(), 0)
  for (const name of ['mesh', 'peer.json']) assert.not(existsSync(file(name)), name)
  const token = readFileSync(file('token'), 'utf8')
  const again = await here.up('host', alone)
  assert.equal([again.data, readFileSync(file('token'), 'utf8')], [peer.data, token])

  assert.is(await again.stop(), 0)
  writeFileSync(file('token'), Buffer.from(token).fill(0xe1, 3, 4))
  const repaired = await here.up('host', alone)
  assert.is((await repaired.run(['status'])).code, 0, 'a damaged token is replaced')
})

story('what up suggests can be pasted, whatever its folder is called', async (here) => {
  const up = here.start(['up', '--data', 'my vine', ...alone])
  await until(() => up.errors().includes('pub hello'), 20_000)
  assert.match(up.errors(), `--data '${join(here.root, 'my vine')}'\n`)
  await up.kill()
})

story('up keeps of each topic what it is told to, for years if need be', async (here) => {
  const peer = await here.up('brief', [...alone, '--max-age', '730d', '--max-bytes', '512MiB'])
  const { retention } = (await peer.status()).settings
  assert.equal(retention, { maxAgeMs: 730 * 86_400_000, maxBytes: 512 * 2 ** 20 })
})

story('what is published at one peer is read at another, byte for byte, with all its fields', async (here) => {
  const one = await here.up('one', alone)
  const two = await here.up('two', [...alone, '--join', one.addresses[0] ?? ''])
  await two.event('friend-joined', 10_000)
  const input = Buffer.concat([Buffer.from('plain\n\ncr\r\n'), Uint8Array.of(255, 254, 10), Buffer.from('{"a":1}\n')])
  const sent = await one.run(['pub', 'bytes', '--codec', 'bytes', '--json', '--key', 'k', '--header', 'a=b'], input)
  assert.is(sent.stdout.toString(), '{"published":5,"confirmed":5,"copies":1}\n', sent.stderr)
  assert.is(sent.code, 0)

  const all = ['sub', 'bytes', '--from', 'earliest', '--count', '5']
  assert.is(hashOf((await two.run(all)).stdout), hashOf(input))
  const lines = (await two.run([...all, '--json'])).stdout.toString().trimEnd().split('\n')
  const records = lines.map((line) => JSON.parse(line))
  const values = records.map(({ value }) => value)
  assert.equal(values, ['plain', '', 'cr\r', { base64: '//4=' }, { a: 1 }])
  const fields = ['topic', 'id', 'publisher', 'feed', 'seq', 'index', 'offset', 'time', 'key', 'headers', 'value']
  assert.equal(Object.keys(records[0]), fields)
  assert.equal([records[0].key, records[0].headers, records[0].publisher], ['k', { a: 'b' }, one.id])

  const [topic] = JSON.parse((await two.run(['topic', 'list', '--json'])).stdout.toString())
  assert.equal([topic.name, topic.records], ['bytes', 5])
  assert.match((await two.run(['friends'])).stdout.toString(), one.id)
})

story('a record that was read can be asked after by its id', async (here) => {
  const peer = await here.up('only', alone)
  await peer.run(['pub', 'told', 'once'])
  const { id } = JSON.parse(
    (await peer.run(['sub', 'told', '--from', 'earliest', '--count', '1', '--json'])).stdout.toString(),
  )
  const why = await peer.run(['why', id])
  assert.is(why.code, 0, why.stderr)
  assert.match(why.stdout.toString(), 'told')
  assert.match(why.stdout.toString(), /PEER +HOPS +AFTER +WAY +HELD\n.* 0 +- +published +at 0\n/)
})

story('what is no id is refused before a peer is looked for', async (here) => {
  // Where one would be looked for, that address is no address either.
  const nonsense = await here.run(['why', 'nonsense', '--join', 'nowhere'])
  assert.is(nonsense.code, 2, nonsense.stderr)
  assert.match(nonsense.stderr, '"nonsense" is not a record id')
})

story('broken JSON lines are named; --skip-invalid publishes the others, and the exit code is 1', async (here) => {
  const peer = await here.up('only', alone)
  const file = join(here.root, 'lines')
  writeFileSync(file, '{"a":1}\n{broken\n{"b":2}\n{"a":3}')
  const pub = ['pub', 'j', '--codec', 'json', '--key-field', 'a', '--file', file]
  const refused = await peer.run(pub)
  assert.is(refused.code, 1)
  assert.match(refused.stderr, /nothing was sent.*\n.*line 2 .*JSON.*\n.*line 3 .*"a"/)
  const sent = await peer.run([...pub, '--skip-invalid', '--json'])
  assert.equal([sent.code, JSON.parse(sent.stdout.toString()).published], [1, 2], sent.stderr)
  assert.match(sent.stderr, /line 2 .*JSON/)
  assert.match(sent.stderr, /line 3 .*"a"/)
})

story('sub ends with 1 when the timeout comes before the count, with 0 without a count', async (here) => {
  const peer = await here.up('only', alone)
  const missed = await peer.run(['sub', 'quiet', '--count', '1', '--timeout', '300ms'])
  assert.is(missed.code, 1)
  assert.match(missed.stderr, '0 of 1')
  assert.is((await peer.run(['sub', 'quiet', '--timeout', '300ms'])).code, 0)
})

story('lines of stdin are published as they come, and Ctrl-C ends a reader cleanly', async (here) => {
  const peer = await here.up('only', alone)
  const reader = peer.start(['sub', 'live'])
  await until(() => reader.errors().includes('subscribed'), 10_000, 'the reader is live')
  const writer = peer.start(['pub', 'live'])
  writer.stdin.write('one\n')
  await until(() => reader.output().toString() === 'one\n', 10_000, 'the first line is through')
  writer.stdin.write('two\n')
  await until(() => reader.output().toString() === 'one\ntwo\n', 5_000, 'the second line is through')
  writer.stdin.end()
  assert.is((await writer.ended).code, 0)
  process.kill(reader.pid, 'SIGINT')
  assert.is((await reader.ended).code, 0)
})

story('Ctrl-C ends a request that nobody has answered yet', async (here) => {
  const peer = await here.up('only', alone)
  const asked = Promise.withResolvers<void>()
  peer.client.topic('slow').respond((value) => {
    if (value === 'ready?') return 'yes'
    asked.resolve()
    return new Promise(() => {})
  })
  const isReady = () => peer.client.request('slow', 'ready?').catch(() => undefined)
  await until(isReady, 20_000, 'somebody responds')
  const asking = peer.start(['request', 'slow', '1', '--timeout', '50s'])
  await asked.promise
  process.kill(asking.pid, 'SIGINT')
  const { code, stderr } = await asking.ended
  assert.is(code, 1)
  assert.match(stderr, 'stopped before an answer')
})

story(
  'a reader of stdout that goes away ends sub, consume and respond quietly, and who asked is answered',
  async (here, { use }) => {
    const peer = await here.up('only', alone)
    assert.is((await peer.run(['pub', 'much'], `${'x'.repeat(99)}\n`.repeat(20_000))).code, 0)
    const readBy = (reader: string, command: string) => {
      const line = `'${process.execPath}' '${main}' ${command} --data '${peer.data}' | ${reader}; echo "exit \${PIPESTATUS[0]}"`
      const shell = spawn('bash', ['-c', line])
      use(() => void shell.kill('SIGKILL'))
      return text(shell.stdout)
    }
    assert.is(await readBy('head -n 1', 'sub much --from earliest'), `${'x'.repeat(99)}\nexit 0\n`)
    const working = "consume much --group work --from earliest --exec '(cat; echo) | tr x y'"
    // As of the command itself: nobody can tell whose reader it lost.
    assert.is(await readBy('head -n 1', working), `${'y'.repeat(99)}\nexit 141\n`)
    const own = ['consume', 'much', '--group', 'own', '--from', 'earliest', '--exec', 'kill -PIPE $$', '--count', '2']
    assert.match((await peer.run(own)).stderr, 'acknowledged 0, failed 2')

    const responding = readBy('true', 'respond echo --json --exec cat')
    const ask = () =>
      peer.client.request('echo', 'x').catch((error) => {
        if (!isError(error, 'NoResponders')) throw error
      })
    assert.is(await until(ask, 20_000, 'somebody responds'), 'x')
    assert.is(await responding, 'exit 0\n')
  },
)

story('a reader is told where nobody has anything for it', async (here) => {
  const lonely = await here.run(['sub', 'a', ...alone])
  assert.is(lonely.code, 1)
  assert.match(lonely.stderr, 'no other peer')
  const reading = here.start(['sub', 'a', '--data', join(here.root, 'empty'), ...alone])
  await until(() => reading.errors().includes('no records of a'), 20_000)
  const nobody = '/ip4/127.0.0.1/tcp/1'
  const waiting = here.start(['sub', 'a', ...alone, '--join', nobody])
  await until(() => waiting.errors().includes('Still looking'), 30_000)
  const early = here.start(['sub', 'a', '--count', '1'])
  await until(() => early.errors().includes('no peer runs here'), 30_000)
  const late = await here.up('late')
  await late.run(['pub', 'a', 'found'])
  await until(() => early.output().includes('found'), 20_000)
})

story('without a running peer a command is one itself: alone it says so, joined it works', async (here) => {
  for (const command of [
    ['pub', 'a', 'x'],
    ['pub', 'a', 'x', '--confirm', '0'],
    ['topic', 'list'],
  ]) {
    const lonely = await here.run([...command, ...alone])
    assert.is(lonely.code, 1)
    assert.match(lonely.stderr, 'no other peer')
  }
  assert.match((await here.run(['status', ...alone])).stderr, /no peer runs in .*grapevine up/)

  const keeper = await here.up('keeper', alone)
  const joining = [...alone, '--join', keeper.addresses[0] ?? '']
  const sent = await here.run(['pub', 'a', 'one', 'two', '--json', ...joining])
  assert.is(sent.stdout.toString(), '{"published":2,"confirmed":2,"copies":1}\n', sent.stderr)
  const read = await here.run(['sub', 'a', '--from', 'earliest', '--count', '2', '--timeout', '20s', ...joining])
  assert.is(read.stdout.toString(), 'one\ntwo\n', read.stderr)
  const hasty = await here.run(['pub', 'a', 'three', '--confirm', '0', '--json', ...joining])
  assert.is(hasty.stdout.toString(), '{"published":1,"confirmed":1,"copies":1}\n', hasty.stderr)
})

story(
  'a command that names another mesh than that of the running peer is refused, and publishes nothing',
  async (here) => {
    const peer = await here.up('dev', [...alone, '--mesh', 'ours'])
    const inMemory = await here.up('memory', [...alone, '--ephemeral'])
    const wrong: [at: PeerProcess, args: string[], says: RegExp][] = [
      [
        peer,
        ['--join', '/ip4/127.0.0.1/tcp/1'],
        /a peer runs in .*dev, and --join .* another data directory with --data/,
      ],
      [peer, ['--listen', '/ip4/127.0.0.1/tcp/0'], /and --listen/],
      [peer, ['--mesh', 'theirs'], /and --mesh/],
      [inMemory, ['--mesh', 'theirs'], /a peer runs at 127.*, and --mesh .* leave out --api/],
    ]
    for (const [at, args, says] of wrong) {
      const { code, stderr } = await at.run(['pub', 'orders', 'x', ...args])
      assert.is(code, 2, `${args.join(' ')}: ${stderr}`)
      assert.match(stderr, says)
      assert.equal(await at.client.topics(), [])
    }
    // The secret in the environment is for peers that are started there.
    const env = { GRAPEVINE_MESH: 'theirs' }
    const plain = here.start(['pub', 'orders', 'x', '--data', peer.data], undefined, { env })
    await ok(plain.ended)
  },
)

story('a peer.json that a crash left is ignored', async (here) => {
  const killed = await here.up('again', alone)
  await killed.kill()
  assert.ok(existsSync(join(killed.data, 'peer.json')))
  const again = await here.up('again', alone)
  assert.is(again.id, killed.id)
  assert.is(JSON.parse((await again.run(['status', '--json'])).stdout.toString()).id, killed.id)
})

test.run()
