/**
 * The house rules that no linter knows: which room may import which, no cycles, clocks and randomness only through
 * `ports.ts`, no console in `node/`, `.run()` in every test file. Each breach is printed as file:line with the way out.
 */
import { globSync, readFileSync } from 'node:fs'
import { dirname, join, normalize } from 'node:path'
import * as assert from 'uvu/assert'
import { suite } from './helper/suite.ts'

const test = suite('tidy')
const root = join(import.meta.dirname, '..')

/** The folders of `node/` from the ground up. The entry points beside them may import all of them. */
const folders = [
  'base',
  'storage',
  'network',
  'cluster',
  'messaging',
  'broker',
  'upgrade',
  'peer',
  'gateway',
  'client',
  'dev',
]
/** These folders are one room each. In the others, each subfolder or file is a room. */
const singleRooms = ['upgrade', 'broker', 'gateway', 'client', 'dev']

/** Rooms of `node/` from the ground up: a file may import its own room and every lower layer. */
const layers: string[][] = [
  [
    'wire',
    'limits',
    'errors',
    'inbox',
    'listeners',
    'events',
    'types',
    'ports',
    'version',
    'validate',
    'overrides',
    'tasks',
    'invariant',
    'pull-iterator',
    'async',
    'turn',
    'drain',
    'job-errors',
  ],
  ['feed', 'store', 'message', 'namespace', 'new-names', 'peer-events', 'diagnosis', 'spread'],
  ['host', 'friends', 'presence'],
  ['sync', 'registry'],
  ['members'],
  ['claim'],
  ['topic', 'backup', 'secret', 'invite'],
  ['log'],
  ['log-progress', 'coordinator'],
  ['lending', 'log-sharing', 'transaction'],
  ['job'],
  ['queue', 'mesh'],
  ['group', 'request'],
  ['routing', 'log-group', 'commit', 'push'],
  ['forward'],
  ['log-binding'],
  ['log-api'],
  ['subject', 'schema'],
  ['broker'],
  ['upgrade'],
  ['options', 'assemble'],
  ['peer'],
  ['gateway', 'metrics', 'tracing'],
  ['client'],
  ['create'],
  [
    'index',
    'sqs',
    'amqp',
    'kafka',
    'stomp',
    'openwire',
    'mqtt',
    'pulsar',
    'schema-registry',
    'streams',
    'pulsar-admin',
    'serve',
    'dev',
    'testing',
  ],
]

/** Files outside `node/` use the peer through its door, the ports that a simulator replaces and what starts one on these, the simulator's door, the entries that its judges read, and their own folder. */
const doors = [
  'node/index.ts',
  'node/sqs.ts',
  'node/amqp.ts',
  'node/kafka.ts',
  'node/stomp.ts',
  'node/openwire.ts',
  'node/mqtt.ts',
  'node/pulsar.ts',
  'node/schema-registry.ts',
  'node/streams.ts',
  'node/serve.ts',
  'node/testing.ts',
  'node/pulsar-admin.ts',
  'node/base/message/where.ts',
  'node/base/namespace.ts',
  'node/base/new-names.ts',
  'node/base/diagnosis/diagnosis.ts',
  'node/base/ports.ts',
  'node/base/spread/drawing.ts',
  'node/base/spread/layout.ts',
  'node/base/spread/markup.ts',
  'node/base/spread/pace.ts',
  'node/base/spread/tree.ts',
  'node/base/async.ts',
  'node/base/tasks.ts',
  'node/base/validate.ts',
  'node/client/environment.ts',
  'node/cluster/secret/account.ts',
  'node/gateway/users.ts',
  'node/base/message/headers.ts',
  'node/gateway/kafka/formats.ts',
  'node/gateway/amqp091/moved.ts',
  'node/messaging/forward/forwarder.ts',
  'node/messaging/forward/parcel.ts',
  'node/network/host/system.ts',
  'node/base/wire/file-text.ts',
  'node/base/wire/given.ts',
  'node/base/wire/shell.ts',
  'node/base/wire/yaml.ts',
  'node/create.ts',
  'sim/index.ts',
  'sim/report/script.ts',
  'node/cluster/registry/entry.ts',
]

/** Rooms without any state of the core. Protocols in `node/gateway/` may import these and each other; `contract.ts` gives them the rest. */
const openToProtocols = ['types', 'broker', 'message', 'errors', 'limits', 'wire', 'inbox', 'version', 'diagnosis']
openToProtocols.push('tasks', 'async')

const contracts = ['node/gateway/contract.ts', 'node/gateway/http/broker.ts']

const ambient: [found: RegExp, instead: string][] = [
  [/\bDate\.now\(|\bnew Date\(\)|\bperformance\./, 'the clock of ports.ts, or the `now` that was handed in'],
  [/\bMath\.random\(|\brandomBytes\(|\brandomUUID\(|\bgetRandomValues\(/, 'the random of ports.ts'],
  [/\b(setTimeout|setInterval|setImmediate)\(|AbortSignal\.timeout\(|timers\/promises/, 'clock.after or clock.every'],
]
/** What reaches for the real ones on behalf of all others. */
const ambientAllowed = ['node/network/host/system.ts', 'node/storage/store/disk.ts']
const purePolicies = [
  'policy.ts',
  'scheduler.ts',
  'chain.ts',
  'judge.ts',
  'roster.ts',
  'progress.ts',
  'diagnosis/backlog.ts',
  'confirm-policy.ts',
]
const impure: [found: RegExp, instead: string][] = [
  [/\bprocess\./, 'an argument'],
  [/\basync\b|\bawait\b/, 'effects returned to the caller'],
  [/from 'node:(fs|net|os|timers|process)/, 'an argument'],
]

interface Line {
  path: string
  number: number
  text: string
}
interface Import {
  from: string
  line: number
  to: string
  /** Erased when it runs: arrows count it, cycles do not. */
  typeOnly: boolean
}

const sources = globSync('{node,cli,sim,test}/**/*.ts', { cwd: root }).sort()
const textOf = new Map(sources.map((path) => [path, readFileSync(join(root, path), 'utf8')]))
const imports = sources.flatMap(importsOf)

function importsOf(path: string): Import[] {
  const text = textOf.get(path) ?? ''
  const pattern =
    /^[ \t]*(?:import|export)\b(?<what>[^'"]*?)\bfrom\s*'(?<a>[^']+)'|\bimport\(\s*'(?<b>[^']+)'\s*\)|^import '(?<c>[^']+)'/gm
  return [...text.matchAll(pattern)].map((match) => {
    const { what = '', a, b, c } = match.groups ?? {}
    const to = a ?? b ?? c ?? ''
    const line = text.slice(0, match.index).split('\n').length
    return {
      from: path,
      line,
      to: to.startsWith('.') ? normalize(join(dirname(path), to)) : to,
      typeOnly: /^\s*type\b/.test(what),
    }
  })
}

/** Lines of code; comments are blanked, since they may speak of anything. */
function codeOf(path: string): Line[] {
  const text = (textOf.get(path) ?? '')
    .replace(/\/\*[\s\S]*?\*\//g, (comment) => comment.replace(/[^\n]/g, ' '))
    .replace(/(^|\s)\/\/.*$/gm, '$1')
  return text.split('\n').map((text, at) => ({ path, number: at + 1, text }))
}

const isFile = (to: string) => textOf.has(to)
const folderOf = (path: string) => path.split('/')[1] ?? ''
const roomOf = (path: string) =>
  path
    .split('/')
    [singleRooms.includes(folderOf(path)) || !folders.includes(folderOf(path)) ? 1 : 2]?.replace(/\.ts$/, '') ?? ''
const layerOf = (room: string) => layers.findIndex((rooms) => rooms.includes(room))
const none = (breaches: string[]) => assert.is(breaches.length, 0, `\n${breaches.join('\n')}`)

function search(paths: string[], rules: [RegExp, string][]): string[] {
  return paths
    .flatMap(codeOf)
    .flatMap(({ path, number, text }) =>
      rules
        .filter(([found]) => found.test(text))
        .map(([, instead]) => `${path}:${number}: \`${text.trim()}\`: use ${instead}`),
    )
}

test('imports inside node/ point down', () => {
  none(
    imports
      .filter(({ from, to }) => from.startsWith('node/') && isFile(to) && to.startsWith('node/'))
      .filter(({ from, to }) => roomOf(from) !== roomOf(to) && layerOf(roomOf(to)) > layerOf(roomOf(from)))
      .map(({ from, line, to }) => `${from}:${line}: imports ${to}, which is above it: hand in what is needed`),
  )
})

test('node/ has only the listed folders, and none imports a folder above it', () => {
  assert.equal([...new Set(globSync('node/*/*', { cwd: root }).map(folderOf))].sort(), folders.toSorted())
  // `dev/` is built on the entry points, and only its own entry point may load it.
  const entryHeightOf = (path: string) => (path === 'node/testing.ts' ? Infinity : folders.indexOf('dev') - 0.5)
  const heightOf = (path: string) =>
    folders.includes(folderOf(path)) ? folders.indexOf(folderOf(path)) : entryHeightOf(path)
  none(
    imports
      .filter(({ from, to }) => from.startsWith('node/') && isFile(to) && heightOf(to) > heightOf(from))
      .map(({ from, line, to }) => `${from}:${line}: imports ${to}, which is above it: hand in what is needed`),
  )
})

test('protocols reach the core through its contract', () => {
  none(
    imports
      .filter(({ from }) => from.startsWith('node/gateway/') && !contracts.includes(from))
      .filter(({ to }) => isFile(to) && ![...openToProtocols, 'gateway'].includes(roomOf(to)))
      .map(({ from, line, to }) => `${from}:${line}: imports ${to}: add what it needs to node/gateway/contract.ts`),
  )
})

test('protocols ask a guard for permissions', () => {
  // `jms/names.ts` builds a user.
  const paths = sources.filter((path) => /^node\/gateway\/(?!jms\/names)/.test(path))
  none(search(paths, [[/\b(user|account)\??\.may\(/, 'a scope, or the Guard of node/broker/guard.ts']]))
})

test('every room of node/ has its place in the table of layers', () => {
  const rooms = new Set(sources.filter((path) => path.startsWith('node/')).map(roomOf))
  none([...rooms].filter((room) => layerOf(room) < 0).map((room) => `node/${room}: add it to test/tidy.test.ts`))
})

test('node/ imports nothing outside itself but packages, and nothing inside imports its door', () => {
  none(
    imports
      .filter(({ from }) => from.startsWith('node/'))
      .filter(
        ({ to }) => to === 'node/index.ts' || to.startsWith('..') || (/\.ts$/.test(to) && !to.startsWith('node/')),
      )
      .map(({ from, line, to }) => `${from}:${line}: imports ${to}: import the file in node/ that declares it`),
  )
})

test('cli and sim come in through the door', () => {
  none(
    imports
      .filter(({ from }) => /^(cli|sim)\//.test(from))
      .filter(({ from, to }) => isFile(to) && !doors.includes(to) && !to.startsWith(`${from.split('/')[0]}/`))
      .map(({ from, line, to }) => `${from}:${line}: imports ${to}: use ${doors.join(' or ')}`),
  )
})

test('every relative import names a file that exists', () => {
  none(
    imports
      .filter(({ to }) => /\.ts$/.test(to) && !to.startsWith('/') && !isFile(to))
      .map(({ from, line, to }) => `${from}:${line}: imports ${to}, which does not exist`),
  )
})

test('there is no import cycle', () => {
  const next = new Map<string, string[]>()
  for (const { from, to, typeOnly } of imports) {
    if (!typeOnly && isFile(to)) next.set(from, [...(next.get(from) ?? []), to])
  }
  const done = new Set<string>()
  const cycles: string[] = []
  const walk = (path: string, trail: string[]): void => {
    if (trail.includes(path)) cycles.push([...trail.slice(trail.indexOf(path)), path].join(' -> '))
    else if (!done.has(path)) for (const to of next.get(path) ?? []) walk(to, [...trail, path])
    done.add(path)
  }
  for (const path of sources) walk(path, [])
  none(cycles.map((cycle) => `${cycle}: move what both need into a file below them`))
})

const inMessaging = imports.filter(({ from, to }) => [from, to].every((path) => path.startsWith('node/messaging/')))

test('the replicated log imports none of its users, not even their types', () => {
  none(
    inMessaging
      .filter(({ from, to }) => roomOf(from) === 'log' && !['log', 'topic'].includes(roomOf(to)))
      .map(({ from, line, to }) => `${from}:${line}: imports ${to}: ask through node/messaging/log/hooks.ts`),
  )
})

test('the users of the replicated log do not reach into its replicas', () => {
  const inner = /\/log\/(replicated-logs|replica\/|snapshot\/|consensus\/(?!replica-id))/
  none(
    inMessaging
      .filter(({ from, to }) => !['log', 'log-api'].includes(roomOf(from)) && inner.test(to))
      .map(({ from, line, to }) => `${from}:${line}: imports ${to}: use node/messaging/log/contract.ts`),
  )
})

test('no cycle spans two subjects of node/messaging, not even through types', () => {
  const crossing = inMessaging.filter(({ from, to }) => roomOf(from) !== roomOf(to))
  const bySubject = Map.groupBy(crossing, ({ from }) => roomOf(from))
  const leadsBack = ({ from, to }: Import) => {
    const reached = new Set([roomOf(to)])
    for (const subject of reached) for (const next of bySubject.get(subject) ?? []) reached.add(roomOf(next.to))
    return reached.has(roomOf(from))
  }
  assert.ok(crossing.length > 100)
  none(crossing.filter(leadsBack).map(({ from, line, to }) => `${from}:${line}: imports ${to}, which leads back`))
})

test('node/ takes clock and randomness from its ports', () => {
  const paths = sources.filter((path) => /^node\/(?!gateway\/|client\/)/.test(path) && !ambientAllowed.includes(path))
  none(search(paths, ambient))
})

test('the pure policies have no clock, randomness, waiting or IO of their own', () => {
  const paths = sources.filter(
    (path) => path.startsWith('node/') && purePolicies.some((name) => path.endsWith(`/${name}`)),
  )
  none(search(paths, [...ambient, ...impure]))
})

test('what users run from source has no syntax that the oldest supported Node lacks', () => {
  const paths = sources.filter((path) => /^(node|cli|sim)\//.test(path) && !/^sim\/(bench|mutant)\//.test(path))
  none(search(paths, [[/^\s*(await )?using \w+ =/, 'try and finally: Node 22 does not know `using`']]))
})

test('node/ prints nothing', () => {
  const paths = sources.filter((path) => path.startsWith('node/'))
  none(search(paths, [[/\bconsole\.|process\.std(out|err)\b/, 'the log of ports.ts, or an event']]))
})

/** The comments of the source, each with the place where it begins. */
function commentsIn(path: string): { place: string; text: string }[] {
  const text = textOf.get(path) ?? ''
  const pattern = /\/\*\*?\s*\*?\s*([\s\S]*?)\s*\*\/|(?<=^|[\s;,{}()])\/\/ (.*(?:\n\s*\/\/ .*)*)/gm
  return [...text.matchAll(pattern)].map((match) => ({
    place: `${path}:${text.slice(0, match.index).split('\n').length}`,
    text: match[1] ?? match[2] ?? '',
  }))
}

test('comments fit into the width of the code, and name the thing first', () => {
  const paths = sources.filter((path) => /^(node|cli|sim)\//.test(path))
  const isComment = /^\s*(\/\*|\*|\/\/)/
  const wide = paths.flatMap((path) =>
    (textOf.get(path) ?? '')
      .split('\n')
      .flatMap((line, at) => (line.length > 120 && isComment.test(line) ? [`${path}:${at + 1}: wider than 120`] : [])),
  )
  none(wide)
  const comments = paths.flatMap(commentsIn)
  const riddles = comments.filter(({ text }) =>
    /^(What|Whoever|Who|Whom|Whose|Of|Its|Those|Somebody|Nobody)\b/.test(text),
  )
  assert.ok(comments.length > 1_000)
  assert.ok(riddles.length < comments.length / 20, riddles.map(({ place, text }) => `\n${place}: ${text}`).join(''))
})

/** Small readers of stored formats that cannot be rewritten, or that the store needs before a peer exists. */
const readersOfOldData = [
  'node/messaging/log/snapshot/stored-base.ts',
  'node/messaging/queue/redrive.ts',
  'node/messaging/schema/catalog.ts',
  'node/messaging/schema/identity.ts',
  'node/storage/store/state/migrate.ts',
]

test('only node/upgrade/ and the readers of old data explain themselves by earlier releases', () => {
  const history =
    /\b(earlier|older|old|previous|former|first|last) releases?\b|\b(older|old) (peers?|members?|servers?|programs?)\b|(?<![\d.])0\.[1-4]\.0\b(?!\.\d)|\b(earlier|older) versions? of Grapevine/i
  none(
    sources
      .filter((path) => /^(node\/(?!upgrade\/)|cli\/)/.test(path) && !readersOfOldData.includes(path))
      .flatMap(commentsIn)
      .filter(({ text }) => history.test(text.replace(/\s*\n\s*(\*|\/\/) */g, ' ')))
      .map(({ place }) => `${place}: say what the code does today, or move it to node/upgrade/`),
  )
})

test('only the wiring of a peer imports node/upgrade/', () => {
  none(
    imports
      .filter(({ to }) => to.startsWith('node/upgrade/'))
      .filter(({ from }) => !/^(test\/|node\/(upgrade\/|peer\/assemble\/|create\.ts))/.test(from))
      .map(({ from, line, to }) => `${from}:${line}: imports ${to}: convert the stored data at the start instead`),
  )
})

test('every test file runs its suite', () => {
  const paths = sources.filter((path) => path.endsWith('.test.ts'))
  none(
    paths.filter((path) => !/^test\.run\(\)$/m.test(textOf.get(path) ?? '')).map((path) => `${path}: add test.run()`),
  )
})

test.run()
