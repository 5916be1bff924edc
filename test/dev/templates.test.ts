/**
 * Runs the command line and the environment of each template in network namespaces. One client is on the containers'
 * network. The other has no network, and reaches only the published ports.
 */
import { spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import * as assert from 'uvu/assert'
import { parse, parseAllDocuments } from 'yaml'
import { version } from '../../node/index.ts'
import { Networks, whyNoNetworks } from '../../sim/real/hosts/network.ts'
import { main } from '../helper/process.ts'
import { suite } from '../helper/suite.ts'

const test = suite('dev')
const obstacle = whyNoNetworks() ?? (process.getuid() === 0 ? undefined : 'needs root, to mount a hosts file')
const inNetworks = obstacle === undefined ? test : (name) => test.skip(name, obstacle)
const options = { deadlineMs: 180_000 }
const read = (name) => readFileSync(join(import.meta.dirname, '../../cli/deploy', name), 'utf8')
const hasPulsar = spawnSync('python3', ['-c', 'import pulsar']).status === 0
if (!hasPulsar) test.skip('Pulsar is served by the templates', 'needs pulsar-client')
const LOGIN = 'shop:secret'
const relay = `const net = require('node:net')
for (const [from, to] of JSON.parse(process.argv[1]))
  net.createServer((one) => {
    const other = net.connect(...to)
    for (const each of [one, other]) each.on('error', () => [one, other].map((both) => both.destroy()))
    one.pipe(other).pipe(one)
  }).listen(...from)
setImmediate(() => console.log('ready'))`

const variablesAt = (host, kafkaPort) => ({
  AMQP_URL: `amqp://${host}:5672`,
  KAFKA_BOOTSTRAP_SERVERS: `${host}:${kafkaPort}`,
  SCHEMA_REGISTRY_URL: `http://${host}:8081`,
  AWS_ENDPOINT_URL_SQS: `http://${host}:9324`,
  AWS_ENDPOINT_URL_SNS: `http://${host}:9324`,
  MQTT_URL: `mqtt://${host}:1883`,
  STOMP_URL: `stomp://${host}:61613`,
  PULSAR_URL: `pulsar://${host}:6650`,
})

/** Each container has `names`, `args`, `env`, the published `ports` and optionally the `target` of those ports. */
async function play(tools, containers, { inside, outside }) {
  const [networks, folder] = [await Networks.on(tools, ['lan']), tools.dir()]
  const hostsFile = join(folder, 'hosts')
  const lines = containers.map(({ names }, at) => `10.0.0.${at + 1} ${names.join(' ')}`)
  writeFileSync(hostsFile, ['127.0.0.1 localhost', ...lines, ''].join('\n'))
  const hostAt = async (number) => {
    const host = await networks.host()
    if (number !== undefined) await host.join('lan', `10.0.0.${number}/24`)
    return host
  }
  const start = (host, args, env = {}) => {
    const withNames = ['unshare', '-m', 'sh', '-c', `mount --bind ${hostsFile} /etc/hosts && exec "$@"`, 'sh']
    const all = {
      PATH: process.env.PATH,
      HOME: process.env.HOME,
      XDG_DATA_HOME: folder,
      XDG_CONFIG_HOME: folder,
      XDG_RUNTIME_DIR: tools.dir(),
      ...env,
    }
    const child = host.spawn([...withNames, process.execPath, ...args], { env: all })
    let text = ''
    for (const stream of [child.stdout, child.stderr]) stream.on('data', (chunk) => (text += chunk))
    const ended = once(child, 'close').then(([code]) => ({ code, text }))
    tools.use(() => child.kill('SIGKILL') && ended)
    return { ended, spoke: once(child.stdout, 'data') }
  }
  const succeeds = async (...run) => {
    const { code, text } = await start(...run).ended
    assert.is(code, 0, text)
  }
  const laptop = await hostAt()
  await Promise.all(
    containers.map(async ({ args, env, ports, target }, at) => {
      const [host, data] = [await hostAt(at + 1), tools.dir()]
      const peer = start(host, [main, ...args.map((arg) => (arg === '/data' ? data : arg))], env)
      const place = args.includes('/data') ? ['--data', data] : []
      const ready = succeeds(
        host,
        [main, 'wait', ...place, '--peers', `${containers.length}`, '--timeout', '150s'],
        env,
      )
      await Promise.race([ready, peer.ended.then(({ text }) => assert.unreachable(text))])
      const routes = ports.map((port) => port.split(':').slice(-2).map(Number))
      const socketOf = (port) => [join(folder, `${port}`)]
      const inward = routes.map(([from, to]) => [socketOf(from), [to, target ?? `10.0.0.${at + 1}`]])
      const outward = routes.map(([from]) => [[from, '127.0.0.1'], socketOf(from)])
      await start(host, ['-e', relay, JSON.stringify(inward)]).spoke
      await start(laptop, ['-e', relay, JSON.stringify(outward)]).spoke
    }),
  )
  const clients = [join(import.meta.dirname, 'clients.ts'), ...(hasPulsar ? ['--pulsar'] : [])]
  await succeeds(await hostAt(99), clients, { NAME: 'inside', ...inside })
  await succeeds(laptop, clients, { NAME: 'outside', ...outside })
}

inNetworks(
  'the CI service serves the steps on the runner, and the steps in a container',
  (tools) => {
    const { services, env } = parse(read('ci.yaml')).jobs.test
    const line = (word) => new RegExp(`^${word} (.*)`, 'm').exec(read('Containerfile.dev'))[1]
    const variables = Object.fromEntries(
      line('ENV')
        .split(' ')
        .map((each) => each.split('=')),
    )
    const service = {
      names: ['grapevine'],
      args: JSON.parse(line('CMD')),
      env: variables,
      ports: services.grapevine.ports,
    }
    return play(tools, [service], { inside: { ...env, ...variablesAt('grapevine', 29_092) }, outside: env })
  },
  options,
)

inNetworks(
  'the composed peers serve other containers and the host',
  (tools) => {
    const text = read('compose.yaml')
      .replace(/\$\{GRAPEVINE_USER.*\}/, LOGIN)
      .replace(/\$\{GRAPEVINE_MESH.*\}/, 'a long secret')
    const peers = Object.entries(parse(text, { merge: true }).services).map(
      ([name, { command, environment, ports }]) => {
        return { names: [name, 'grapevine'], args: command, env: environment, ports }
      },
    )
    const common = { LOGIN, BROKERS: '3' }
    const [inside, outside] = [variablesAt('grapevine', 29_092), variablesAt('localhost', 9092)]
    return play(tools, peers, { inside: { ...common, ...inside }, outside: { ...common, ...outside } })
  },
  options,
)

inNetworks(
  'the stateful set serves other pods, and a forwarded port',
  (tools) => {
    const [, set, , service] = parseAllDocuments(read('kubernetes.yaml')).map((each) => each.toJS())
    const [{ args, env: listed }] = set.spec.template.spec.containers
    const forwarded = [...service.spec.ports.map(({ port }) => port).filter((port) => port !== 9092), 19_092]
    const pods = [0, 1, 2].map((at) => {
      const known = {
        GRAPEVINE_MESH: 'a long secret',
        GRAPEVINE_USER: LOGIN,
        POD: `grapevine-${at}`,
        NAMESPACE: 'shop',
      }
      const expanded = ({ name, value }) => value?.replace(/\$\((\w+)\)/g, (_, other) => known[other]) ?? known[name]
      const env = Object.fromEntries(listed.map((each) => [each.name, expanded(each)]))
      const names = [`grapevine-${at}.grapevine.shop.svc`, 'grapevine', service.metadata.name]
      return { names, args, env, target: '127.0.0.1', ports: at > 0 ? [] : forwarded.map((port) => `${port}:${port}`) }
    })
    const inside = { LOGIN, BROKERS: '3', ...variablesAt(service.metadata.name, 9092) }
    return play(tools, pods, { inside, outside: { LOGIN, ...variablesAt('localhost', 19_092) } })
  },
  options,
)

test('the image of `dev` is built on the image of this version', () => {
  assert.match(read('Containerfile.dev'), `FROM grapevine:${version}\n`)
  assert.match(read('ci.yaml'), `image: grapevine-dev:${version}\n`)
})

test.run()
