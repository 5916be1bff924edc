/** Programs use three peers with Pulsar's Python client. */
import { createHmac, randomBytes } from 'node:crypto'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import * as assert from 'uvu/assert'
import { certificates } from '../../gateway/certificates.ts'
import { suite, type TestTools } from '../../helper/suite.ts'
import { createUser, overTls } from '../kafka/cluster.ts'
import { type Command, run, start, works } from '../kafka/program.ts'
import { clusterOf, createDeduplicating, requireNumbers } from './cluster.ts'

const test = suite('client')
const isHere = await works(['python3', '-c', 'import pulsar'])

function testWithPython(name: string, act: (tools: TestTools) => Promise<void>): void {
  if (isHere) test(name, act, { deadlineMs: 240_000 })
  else test.skip(name, 'python3 with pulsar-client is not here')
}

function python(file: string, ...args: string[]): Command {
  return ['python3', '-B', join(import.meta.dirname, file), ...args]
}

function tokenOf(sub: string, key: Buffer): string {
  const signed = [{ alg: 'HS256' }, { sub }].map((part) => Buffer.from(JSON.stringify(part)).toString('base64url'))
  return [...signed, createHmac('sha256', key).update(signed.join('.')).digest('base64url')].join('.')
}

testWithPython("Pulsar's Python client uses each subscription type, and survives a killed peer", async (tools) => {
  const cluster = await clusterOf(tools)
  const { peers, urls, adminUrls } = cluster
  await requireNumbers(cluster, 'checked')
  assert.equal(await run(tools, python('flow.py', adminUrls[0], ...urls)), [
    'Exclusive: True ConsumerBusy next',
    'Shared: True accepted next',
    'Failover: True accepted next',
    'KeyShared: True accepted next',
    'partitions: 0 0 1 1 2 2',
    'non-persistent: tick',
    'delayed: soon True',
    'dead letter: 0 1 2 poison',
    'reader: b2 a3 False',
    'compacted: b2 a3',
    'schema: tea IncompatibleSchema',
    'required schema: Ok ChecksumError Ok 1 2',
  ])

  await createDeduplicating(cluster)
  const program = start(tools, python('survive.py', `pulsar://${urls.map((url) => new URL(url).host)}`))
  await program.until(() => program.lines().includes('flowing'), 'messages flow')
  await peers[0].kill()
  program.stdin.end()
  const types = ['Exclusive', 'Shared', 'Failover', 'KeyShared']
  assert.equal(await program.ended, ['flowing', ...types.map((type) => `${type}: confirmed, received, stored once`)])
})

testWithPython("Pulsar's Python client logs in over TLS with a token or a password", async (tools) => {
  const [key, keyFile] = [randomBytes(32), join(tools.dir(), 'token.key')]
  await writeFile(keyFile, key)
  const cluster = await clusterOf(tools, [...overTls, '--token-key', keyFile])
  await createUser(cluster, 'shop', { allowed: '^orders$' })
  const tokens = [tokenOf('shop', key), tokenOf('shop', randomBytes(32))]
  const urls = cluster.urls.slice(1).map((url) => url.replace('127.0.0.1', 'localhost'))
  assert.equal(await run(tools, python('secure.py', certificates.old.cert, ...tokens, ...urls)), [
    'received: tea',
    'another topic: AuthorizationError',
    'a forged token: Timeout',
  ])
  assert.match(JSON.stringify(await cluster.peers[1].event('login-refused')), /signature/)
})

test.run()
