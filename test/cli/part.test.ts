/** The parts of the command line that need no process: arguments, lines, records, tables. */
import { spawnSync } from 'node:child_process'
import { chmodSync, closeSync, existsSync, openSync, readFileSync, rmSync, statSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { setImmediate } from 'node:timers/promises'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { InvalidArgumentError } from 'commander'
import * as assert from 'uvu/assert'
import { announce, defaultFolder, lastIn } from '../../cli/connect/folder.ts'
import { confirmationsFor, type Opened, openPeer, retryWhileInUse } from '../../cli/connect/open.ts'
import { diagnose } from '../../cli/doctor/diagnose.ts'
import { examine } from '../../cli/doctor/examine.ts'
import { pathOf } from '../../cli/help/example.ts'
import { linesOf, until as whileWanted } from '../../cli/input/line.ts'
import { recordOf } from '../../cli/input/record.ts'
import {
  age,
  atLeastOne,
  count,
  duration,
  folder,
  header,
  knownFolder,
  size,
  start,
} from '../../cli/options/argument.ts'
import { agoText, byteText, shellWord, stdoutClosed, table } from '../../cli/output.ts'
import { jsonLine } from '../../cli/print/json-line.ts'
import { started, stopSignal } from '../../cli/process/stop.ts'
import { actionsOf, grapevine } from '../../cli/program.ts'
import {
  createPeer,
  type FeedId,
  isError,
  type PeerId,
  startGateway,
  type TopicName,
  version,
} from '../../node/index.ts'
import { chunksOf } from '../helper/bytes.ts'
import { refusal } from '../helper/refusal.ts'
import { suite } from '../helper/suite.ts'
import { until } from '../helper/until.ts'

const test = suite('cli parts')
const never = new AbortController().signal

async function gather(lines: AsyncIterable<Uint8Array>): Promise<string[]> {
  const found: string[] = []
  for await (const line of lines) found.push(Buffer.from(line).toString('latin1'))
  return found
}

test('the version is that of package.json', () => {
  const { version: packed } = JSON.parse(readFileSync(join(import.meta.dirname, '../../package.json'), 'utf8'))
  assert.is(version, packed)
})

test('every command has help, with --json', () => {
  const { commands } = grapevine()
  assert.equal(
    commands.map((command) => command.name()),
    [
      'up',
      'peer',
      'secret',
      'status',
      'wait',
      'friends',
      'invite',
      'open',
      'top',
      'inventory',
      'doctor',
      'backup',
      'restore',
      'topic',
      'pub',
      'sub',
      'request',
      'respond',
      'why',
      'consume',
      'group',
      'queue',
      'job',
      'schedule',
      'exchange',
      'subject',
      'log',
      'transaction',
      'schema',
      'user',
      'namespace',
      'tenant',
      'link',
      'apply',
      'export',
      'migrate',
      'dev',
      'reset',
      'chaos',
      'demo',
      'bench',
      'sim',
      'completion',
    ],
  )
  for (const command of actionsOf(grapevine())) {
    assert.match(command.helpInformation(), `Usage: grapevine ${pathOf(command)} `)
    // A script is for a shell only.
    if (command.name() !== 'completion') assert.match(command.helpInformation(), '--json')
    assert.not.match(command.helpInformation(), /\(default: [^)]*\)\s+\(default: /)
  }
})

test('help that cannot be written is a failure', () => {
  const main = join(import.meta.dirname, '../../cli/main.ts')
  const unwritable = openSync(main, 'r')
  assert.is(spawnSync(process.execPath, [main, '--help'], { stdio: ['ignore', unwritable, 'ignore'] }).status, 1)
  closeSync(unwritable)
})

test('durations, sizes, counts, headers and starts are read, or refused in words', () => {
  assert.equal(['500ms', '5', '30s', '1.5m', '7d'].map(duration), [500, 5_000, 30_000, 90_000, 604_800_000])
  assert.equal(['12h', '730d'].map(age), [43_200_000, 63_072_000_000])
  assert.equal(['7', '10GB', '1.5gb', '512MiB'].map(size), [7, 1e10, 1.5e9, 2 ** 29])
  assert.equal([count('0'), atLeastOne('5')], [0, 5])
  assert.equal(header('b=2=3', header('a=1')), { a: '1', b: '2=3' })
  assert.equal(start('earliest'), 'earliest')
  assert.equal(start('2025-01-31T12:00:00Z'), new Date('2025-01-31T12:00:00Z'))
  const ago = start('10m') as Date
  assert.ok(Math.abs(Date.now() - 600_000 - ago.getTime()) < 5_000)
  const wrong: (() => unknown)[] = [
    ...['', '0', '-1s', '0s', '1y', 'NaNs', '99d'].map((text) => () => duration(text)),
    ...['', '30', '0d', '2y', '999999999999999d'].map((text) => () => age(text)),
    ...['', '0', '-1', '0.5', '10G', 'GB', '10 GB', '9999999TB', '1e3'].map((text) => () => size(text)),
    ...['', '-1', '1.5', 'x', '99999999999999999999'].map((text) => () => count(text)),
    ...['', 'yesterday', '12', '2025-13-45'].map((text) => () => start(text)),
    ...['', 'a', '=b'].map((text) => () => header(text)),
    () => atLeastOne('0'),
  ]
  for (const act of wrong) assert.throws(act, (error: unknown) => error instanceof InvalidArgumentError, String(act))
  assert.throws(() => atLeastOne('1.5'), 'above 0')
  assert.equal([folder('/nowhere'), knownFolder('/')], ['/nowhere', '/'])
  for (const read of [folder, knownFolder]) assert.throws(() => read(import.meta.filename), 'a file, not a folder')
})

test('a line beyond the limit is refused by its number', async () => {
  let refused: unknown
  await gather(linesOf(chunksOf(Buffer.from('a\nbbbbbbbbbbbbbbbb'), 4), { bytesMax: 8 })).catch((error) => {
    refused = error
  })
  assert.ok(isError(refused, 'RecordTooLarge'))
  assert.match(refused.message, 'line 2')
})

test('reading lines ends at a signal even while nothing comes', async () => {
  const stop = new AbortController()
  async function* silent() {
    yield Buffer.from('one\n')
    await new Promise(() => {})
  }
  const reading = gather(linesOf(whileWanted(silent(), stop.signal), { bytesMax: 8 }))
  stop.abort()
  await reading
})

test('what was read is not kept, however long the input', async () => {
  setFlagsFromString('--expose-gc')
  const collect: () => void = runInNewContext('gc')
  const chunks: WeakRef<Buffer>[] = []
  async function* source() {
    for (let i = 0; i < 100; i++) {
      const chunk = Buffer.from('line\n')
      chunks.push(new WeakRef(chunk))
      yield chunk
      await setImmediate()
    }
    collect()
    assert.ok(chunks.filter((chunk) => chunk.deref() !== undefined).length < 10)
  }
  assert.is((await gather(linesOf(whileWanted(source(), never), { bytesMax: 8 }))).length, 100)
})

test('records keep their bytes; keys come from JSON; what is broken says why', () => {
  const bytes = (text: string) => Buffer.from(text)
  const rule = { codec: 'bytes', key: undefined, keyField: undefined } as const
  const broken = Uint8Array.of(255)
  assert.equal(recordOf(broken, rule), { value: broken })
  assert.equal(recordOf(bytes('x'), { ...rule, key: 'k' }), { value: bytes('x'), key: 'k' })
  assert.equal(recordOf(bytes('{"a":7}'), { ...rule, keyField: 'a' }), { value: bytes('{"a":7}'), key: '7' })
  const says = (value: Uint8Array, change: object) =>
    Object.entries(recordOf(value, { ...rule, ...change }))
      .flat()
      .join(' ')
  assert.match(says(broken, { codec: 'text' }), /broken.*UTF-8/)
  assert.match(says(bytes('{'), { codec: 'json' }), /broken.*JSON/)
  assert.match(says(bytes(''), { codec: 'json' }), /broken.*JSON/)
  for (const value of ['{}', '[]', 'null', '{"a":{}}', '7'])
    assert.match(says(bytes(value), { keyField: 'a' }), /broken.*"a"/)
  assert.match(says(bytes('{}'), { keyField: 'toString' }), /broken/)
})

test('a command waits for the peer that starts in its folder, until it is stopped', async ({ dir, use }) => {
  const data = dir()
  const peer = use(await createPeer({ data, discover: false }))
  const options = { data, discovery: false }
  const stopped = await refusal(openPeer(options, AbortSignal.abort()))
  assert.is(stopped.code, 'FolderInUse')
  const opening = openPeer(options, never)
  const { address: api, token } = use(await startGateway({ peer }))
  await announce(data, { api, token, id: peer.id, addresses: [], mesh: undefined }, never)
  const opened = await opening
  assert.is(opened.kind, 'running')
  await opened.end()
})

test('a peer on a full disk is found by commands once there is room', async ({ dir }) => {
  // Linux has a file to which every write finds the disk full.
  if (!existsSync('/dev/full')) return
  const data = dir()
  const draft = join(data, `peer.json.${process.pid}`)
  symlinkSync('/dev/full', draft)
  await announce(data, { api: 'here', token: 'x', id: 'me', addresses: [], mesh: undefined }, never)
  const token = () => statSync(join(data, 'token'), { throwIfNoEntry: false })?.ino
  await until(() => token() !== undefined)
  const first = token()
  await until(() => token() !== first)
  assert.is(await lastIn(data), undefined)
  rmSync(draft)
  await until(async () => (await lastIn(data))?.api === 'here')
})

test('a folder that only another user may read is not taken for one where no peer runs', async ({ dir, use }) => {
  const data = dir()
  await announce(data, { api: 'here', token: 'x', id: 'me', addresses: [], mesh: undefined }, never)
  chmodSync(data, 0)
  use(() => chmodSync(data, 0o700))
  if (process.geteuid?.() === 0) {
    // Root may read all.
    process.seteuid?.(65_534)
    use(() => process.seteuid?.(0))
  }
  const refused = await refusal(openPeer({ data, discovery: false }, never))
  assert.is(refused.code, 'FolderInvalid')
  assert.match(refused.message, `${data} belongs to another user`)
  assert.equal(
    diagnose(await examine({ data })).map(({ cause }) => cause),
    ['other-user'],
  )
})

test('a user without a home is told what to do', ({ use }) => {
  // Only root can be somebody whom nobody knows.
  if (process.geteuid?.() !== 0) return
  const { HOME, XDG_DATA_HOME } = process.env
  use(() => {
    process.seteuid?.(0)
    Object.assign(process.env, { ...(HOME && { HOME }), ...(XDG_DATA_HOME && { XDG_DATA_HOME }) })
  })
  delete process.env.HOME
  delete process.env.XDG_DATA_HOME
  process.seteuid?.(54_321)
  assert.throws(defaultFolder, /--data.*XDG_DATA_HOME/)
})

test('a peer starts once the command that had its folder is over', async ({ dir, use }) => {
  const options = { data: dir(), discover: false }
  const command = await createPeer(options)
  const opening = retryWhileInUse(() => createPeer(options), never)
  await command.close()
  use(await opening)
})

test('what only this process has in memory is to be somewhere else as well, whatever was asked for', async () => {
  const friends = async () => [{}]
  const asked = (kind: Opened['kind'], confirm?: number) =>
    confirmationsFor({ kind, peer: { friends } as never, end: async () => {} }, confirm, never)
  assert.equal(await Promise.all([asked('memory'), asked('memory', 0), asked('memory', 2)]), [1, 1, 2])
  assert.equal(await Promise.all([asked('folder'), asked('running', 0)]), [undefined, 0])
})

test('a record in JSON loses nothing', () => {
  const told = (value: Uint8Array) => {
    const place = { publisher: 'p' as PeerId, feed: 'f' as FeedId, seq: 1, index: 2, id: 'f/2', offset: 3, time: 4 }
    const line = jsonLine({
      topic: 't' as TopicName,
      value,
      key: undefined,
      headers: {},
      ...place,
    })
    assert.ok(line.endsWith('}\n') && line.indexOf('\n') === line.length - 1)
    return { line, value: JSON.parse(line).value }
  }
  const meta =
    '{"topic":"t","id":"f/2","publisher":"p","feed":"f","seq":1,"index":2,"offset":3,"time":4,"key":null,"headers":{},'
  assert.is(told(Buffer.from('{"a": 12345678901234567890}')).line, `${meta}"value":{"a": 12345678901234567890}}\n`)
  assert.match(told(Buffer.from('{"a":\r\n12345678901234567890}')).line, '"value":{"a": 12345678901234567890}}')
  assert.is(told(Buffer.from('just text')).value, 'just text')
  assert.is(told(Buffer.from('')).value, '')
  assert.equal(told(Uint8Array.of(255, 254)).value, { base64: '//4=' })
})

test('a full disk behind stdout fails who writes, and is no reader that has gone', () => {
  const closed = stdoutClosed()
  process.stdout.emit('error', Object.assign(new Error('no space left'), { code: 'ENOSPC' }))
  assert.not(closed.aborted)
  process.stdout.emit('error', Object.assign(new Error('broken pipe'), { code: 'EPIPE' }))
  assert.ok(closed.aborted)
})

test('closing the terminal asks to stop and no more, and nothing of who writes to none', () => {
  // Never ends this process: that is for the next test.
  const [seen, unseen] = [stopSignal(true, 2 ** 31 - 1), stopSignal(false)]
  for (let times = 0; times < 2; times++) process.emit('SIGHUP', 'SIGHUP')
  assert.equal([seen.aborted, unseen.aborted], [true, false])
})

test('what still runs ends some time after the terminal was closed', () => {
  const stop = JSON.stringify(join(import.meta.dirname, '../../cli/process/stop.ts'))
  const script = `(await import(${stop})).stopSignal(true, 50); setInterval(() => {}, 1000); process.emit('SIGHUP')`
  const { status } = spawnSync(process.execPath, ['--input-type=module', '-e', script], { timeout: 20_000 })
  assert.is(status, 129)
})

test('a start that hangs ends some time after it was to stop, and one that comes to an end goes on', async () => {
  assert.is(await started(Promise.resolve('peer'), AbortSignal.abort(), 0), 'peer')
  const stop = JSON.stringify(join(import.meta.dirname, '../../cli/process/stop.ts'))
  const script = `(await import(${stop})).started(new Promise(() => {}), AbortSignal.abort(), 50); setInterval(() => {}, 1000)`
  const { status } = spawnSync(process.execPath, ['--input-type=module', '-e', script], { timeout: 20_000 })
  assert.is(status, 130)
})

test('a suggested command names a folder as the shell takes it', () => {
  for (const path of ['/srv/vine', '/srv/my vine', "/srv/it's $HOME", '/srv/*', 'a\\b'])
    assert.is(spawnSync('sh', ['-c', `printf %s ${shellWord(path)}`]).stdout.toString(), path)
  assert.is(shellWord('/srv/vine'), '/srv/vine')
  const [ended] = diagnose({ place: { kind: 'ended', folder: 'my vine' }, at: 0 })
  assert.match(ended?.advice ?? '', "--data 'my vine'`")
})

test('tables line up, and sizes and times are told in their unit', () => {
  assert.is(table(['A', 'LONG'], [['xyz', '1']]), 'A    LONG\nxyz  1\n')
  assert.equal([0, 1023, 1536, 5 * 1024 ** 3].map(byteText), ['0 B', '1023 B', '1.5 KiB', '5.0 GiB'])
  assert.equal(
    [0, 119, 120, 7_200, 172_800].map((seconds) => agoText(0, seconds * 1000)),
    ['0 s', '119 s', '2 min', '2 h', '2 d'],
  )
})

test.run()
