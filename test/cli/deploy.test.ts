/** The files with which peers are deployed: they parse, and say what the command line and the metrics know. */
import { spawn, spawnSync } from 'node:child_process'
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import * as assert from 'uvu/assert'
import { parse, parseAllDocuments } from 'yaml'
import { serving } from '../../cli/options/serve.ts'
import { grapevine } from '../../cli/program.ts'
import { createPeer, startMonitor, version } from '../../node/index.ts'
import { suite } from '../helper/suite.ts'

const test = suite('cli/deploy')

const folder = join(import.meta.dirname, '../../cli/deploy')
const read = (name: string) => readFileSync(join(folder, name), 'utf8')

/** Nothing of what it says is unknown to `grapevine up`. */
function isUp(args: readonly string[]): void {
  const [verb, ...rest] = args
  assert.is(verb, 'up')
  const up = grapevine().commands.find((command) => command.name() === 'up')
  const flags = up?.options.map(({ long }) => long)
  for (const arg of rest) if (arg.startsWith('--')) assert.ok(flags?.includes(arg), arg)
}

/** A Node that does not know them starts nothing. */
function areOptions(text: string | undefined): void {
  assert.ok(text?.startsWith('NODE_OPTIONS='), text)
  const env = { ...process.env, NODE_OPTIONS: text?.slice('NODE_OPTIONS='.length) }
  assert.is(spawnSync(process.execPath, ['--eval', ''], { env }).status, 0)
}

/** A peer stops within 10 s of SIGTERM; whoever kills it earlier loses what it was about to hand over. */
const graceSecondsMin = 20

/** What a container runs to learn whether its peer is well. */
function isHealthCheck(command: string[]): void {
  assert.equal(command.slice(0, 2), ['node', '-e'])
  assert.is(spawnSync(process.execPath, ['--check', '-'], { input: command[2] }).status, 0)
}

const containerLines = read('Containerfile')
  .replaceAll('\\\n', ' ')
  .split('\n')
  .filter((line) => line !== '' && !line.startsWith('#'))
const containerHealth: string[] = JSON.parse(
  containerLines.find((line) => line.startsWith('HEALTHCHECK'))?.replace(/.*? CMD /, '') ?? '',
)

test('the container runs a peer that is told how it is', () => {
  const lines = containerLines
  const known = [
    'FROM',
    'ARG',
    'ADD',
    'RUN',
    'USER',
    'ENV',
    'VOLUME',
    'EXPOSE',
    'HEALTHCHECK',
    'STOPSIGNAL',
    'ENTRYPOINT',
    'CMD',
  ]
  for (const line of lines) assert.ok(known.includes(line.split(' ')[0] ?? ''), line)
  const told = (word: string) => JSON.parse(lines.find((line) => line.startsWith(`${word} `))?.slice(word.length) ?? '')
  assert.equal(told('ENTRYPOINT'), ['grapevine'])
  isUp(told('CMD'))
  areOptions(lines.find((line) => line.startsWith('ENV '))?.slice('ENV '.length))
  isHealthCheck(containerHealth)
  assert.ok(lines.includes('ENV GRAPEVINE_DATA=/data'))
  assert.match(read('Containerfile'), `ADD release/grapevine-${version}-linux-`)
  assert.match(read('Containerfile'), `podman build --format docker -t grapevine:${version} `)
  const grace = Number(/--stop-timeout (\d+)/.exec(read('Containerfile'))?.[1])
  assert.ok(grace >= graceSecondsMin)
})

test('the health check of the container tells a peer that answers from one that has gone', async ({ use }) => {
  const peer = use(await createPeer({ discover: false }))
  const monitor = use(await startMonitor({ peer, listen: '127.0.0.1:0' }))
  const script = containerHealth[2]?.replace('127.0.0.1:9464', monitor.address) ?? ''
  const exitCode = () =>
    new Promise((resolve) => spawn(process.execPath, ['-e', script], { stdio: 'ignore' }).on('exit', resolve))
  assert.is(await exitCode(), 0)
  await monitor.close()
  assert.is(await exitCode(), 1)
})

interface ComposedService {
  command: string[]
  volumes: string[]
  networks: object
  healthcheck: { test: string[] }
  stop_grace_period: string
  image?: string
}

test('three peers are composed, which join by the name that they share', () => {
  const { services, volumes } = parse(read('compose.yaml'), { merge: true })
  assert.equal(Object.keys(services), ['peer-1', 'peer-2', 'peer-3'])
  const { context, dockerfile } = services['peer-1'].build
  assert.ok(existsSync(join(folder, context, dockerfile)))
  for (const [name, service] of Object.entries<ComposedService>(services)) {
    isUp(service.command)
    assert.ok(service.command.includes('dns:grapevine'))
    assert.equal(service.volumes, [`${name}:/data`])
    assert.ok(name in volumes)
    assert.equal(service.networks, { mesh: { aliases: ['grapevine'] } })
    assert.equal(service.healthcheck.test, ['CMD', ...containerHealth])
    assert.ok(Number.parseInt(service.stop_grace_period, 10) >= graceSecondsMin)
    // A name would be looked for in a registry first, where it may be somebody else's.
    assert.is(service.image, undefined)
  }
})

test('the stateful set joins by its headless service, and its probes are answered', () => {
  const documents = parseAllDocuments(read('kubernetes.yaml'))
  for (const { errors } of documents) assert.equal(errors, [])
  const [service, set, budget] = documents.map((document) => document.toJS())
  assert.equal([service.kind, set.kind, budget.kind], ['Service', 'StatefulSet', 'PodDisruptionBudget'])
  assert.is(service.spec.clusterIP, 'None')
  assert.is(set.spec.serviceName, service.metadata.name)
  assert.equal(set.spec.template.metadata.labels, service.spec.selector)
  const [peer] = set.spec.template.spec.containers
  isUp(peer.args)
  assert.ok(peer.args.includes(`dns:${service.metadata.name}`))
  assert.equal([peer.livenessProbe.httpGet.path, peer.readinessProbe.httpGet.path], ['/healthz', '/readyz/consumers'])
  assert.is(peer.resources.limits.memory, peer.resources.requests.memory)
  assert.is(peer.volumeMounts[0].name, set.spec.volumeClaimTemplates[0].metadata.name)
})

test('the templates for three peers run in production, and give applications no administrator', () => {
  const [pod] = parseAllDocuments(read('kubernetes.yaml'))[1].toJS().spec.template.spec.containers
  const composed = Object.values(parse(read('compose.yaml'), { merge: true }).services)
  for (const [args, listeners] of [
    [pod.args, pod.env.find(({ name }) => name === 'GRAPEVINE_SERVE').value],
    ...composed.map(({ command, environment }) => [command, environment.GRAPEVINE_SERVE]),
  ]) {
    assert.ok(args.includes('--production'))
    for (const { protocol, noAdmin } of serving(listeners.replaceAll(' ', ','))) assert.ok(noAdmin, protocol)
  }
  assert.not.match(read('Containerfile'), '--production')
})

test('the stateful set neither pulls, nor kills, nor waits for longer than it has to', () => {
  const set = parseAllDocuments(read('kubernetes.yaml'))[1]?.toJS()
  const { containers, securityContext, terminationGracePeriodSeconds } = set.spec.template.spec
  const [peer] = containers
  assert.is(peer.image, `grapevine:${version}`)
  assert.is(securityContext.fsGroupChangePolicy, 'OnRootMismatch')
  assert.ok(terminationGracePeriodSeconds >= graceSecondsMin)
  // The default is a second, which a busy peer may need.
  for (const probe of [peer.startupProbe, peer.livenessProbe, peer.readinessProbe]) assert.ok(probe.timeoutSeconds >= 5)
})

/** The lines of each section. */
function unit(): Map<string, string[]> {
  const sections = new Map<string, string[]>()
  let section = ''
  for (const line of read('grapevine.service')
    .split('\n')
    .filter((each) => each !== '' && !each.startsWith('#'))) {
    const head = /^\[(\w+)\]$/.exec(line)?.[1]
    if (head !== undefined) {
      section = head
      continue
    }
    assert.match(line, /^[A-Z]\w+=.+$/)
    sections.set(section, [...(sections.get(section) ?? []), line])
  }
  return sections
}

test('the unit of systemd runs a peer', () => {
  const sections = unit()
  assert.equal([...sections.keys()], ['Unit', 'Service', 'Install'])
  const service = sections.get('Service') ?? []
  const command = service
    .find((line) => line.startsWith('ExecStart='))
    ?.split(' ')
    .slice(2)
  isUp(command ?? [])
  areOptions(service.find((line) => line.includes('NODE_OPTIONS'))?.slice('Environment='.length))
  const grace = service.find((line) => line.startsWith('TimeoutStopSec='))?.split('=')[1]
  assert.ok(Number(grace) >= graceSecondsMin)
  // Others may not enter it: otherwise peers do not use it.
  assert.ok(service.includes('RuntimeDirectoryMode=0700'))
})

test('systemd does not start a peer again whose settings are wrong', async ({ dir }) => {
  const prevented = unit()
    .get('Service')
    ?.find((line) => line.startsWith('RestartPreventExitStatus='))
    ?.split(/[= ]/)
  const up = (...args: string[]) => {
    const main = join(import.meta.dirname, '../../cli/main.ts')
    const env = { ...process.env, GRAPEVINE_MESH: '' }
    return spawnSync(process.execPath, [main, 'up', ...args], { env, encoding: 'utf8' })
  }
  const foreign = dir()
  writeFileSync(join(foreign, 'letter.txt'), 'Dear')
  for (const args of [
    ['--listen', '/ip4/0.0.0.0/tcp/0', '--ephemeral'],
    ['--max-age', 'long'],
    ['--data', foreign],
  ]) {
    const { status, stderr } = up(...args)
    assert.ok(prevented?.includes(String(status)), `${args}: exit ${status}, ${stderr}`)
  }
  const absent = spawnSync('/usr/bin/env', ['grapevine-that-is-not-installed'])
  assert.ok(prevented?.includes(String(absent.status)))
})

const hasSystemd = spawnSync('systemd-analyze', ['--version']).status === 0
const verifies = 'systemd finds nothing wrong with the unit'
if (hasSystemd)
  test(verifies, () => {
    const { status, stderr } = spawnSync('systemd-analyze', ['verify', join(folder, 'grapevine.service')], {
      encoding: 'utf8',
    })
    assert.equal([status, stderr], [0, ''])
  })
else test.skip(verifies, 'no systemd-analyze here')

test('the dashboard loads, and every metric that it names is told by a peer', async ({ use, dir }) => {
  const peer = use(await createPeer({ discover: false, data: dir() }))
  const [jobs, group] = [peer.queue<number>('jobs'), peer.topic<number>('orders').group('billing')]
  await jobs.send(1)
  await group.status()
  const told = await peer.metrics()
  const { panels } = JSON.parse(read('grafana.json')) as { panels: { title: string; targets: { expr: string }[] }[] }
  assert.ok(panels.length >= 10)
  for (const { title, targets } of panels)
    for (const { expr } of targets) {
      const names = expr.match(/\b(?:grapevine|process|nodejs)_\w+/g) ?? []
      assert.ok(names.length > 0, `${title}: ${expr}`)
      for (const name of names) assert.match(told, new RegExp(`^# TYPE ${name.replace(/_bucket$/, '')} `, 'm'), name)
    }
})

test.run()
