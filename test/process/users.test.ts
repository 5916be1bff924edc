/** Programs on another host use what a peer serves, with a user and a certificate. */
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import * as assert from 'uvu/assert'
import { certificates } from '../gateway/certificates.ts'
import { main } from '../helper/process.ts'
import { suite, type TestTools } from '../helper/suite.ts'
import { until } from '../helper/until.ts'
import { type NetworkHost, Networks, watch, whyNoNetworks } from './network.ts'

const test = suite('process')
const root = join(import.meta.dirname, '../..')
const { old: tls } = certificates

function start({ use }: TestTools, host: NetworkHost, args: string[], env: NodeJS.ProcessEnv = {}) {
  const child = host.spawn([process.execPath, ...args], { env: { ...process.env, ...env }, stdio: 'pipe' })
  return watch(use, child)
}

const story = 'a program on another host handles messages with the key of a user, and none with another key'
const hindrance = whyNoNetworks()
if (hindrance !== undefined) test.skip(story, hindrance)
else
  test(
    story,
    async (tools) => {
      const networks = await Networks.on(tools, ['lan'])
      const [server, client] = [await networks.host(), await networks.host()]
      await server.join('lan', '10.0.0.1/24')
      await client.join('lan', '10.0.0.2/24')
      const folder = tools.dir()
      const runtime = join(folder, 'run')
      mkdirSync(runtime, { mode: 0o700 })
      const up = (serve: string, password: string, ...more: string[]) => {
        const users = join(folder, password)
        writeFileSync(users, `dummy:${password}`, { mode: 0o600 })
        const args = ['up', '--ephemeral', '--no-discovery', '--serve', `sqs=${serve}`, '--users', users, ...more]
        return start(tools, server, [main, ...args], { XDG_RUNTIME_DIR: runtime }).said
      }
      const peers = [
        up('10.0.0.1:9324', 'dummy', '--tls-cert', tls.cert, '--tls-key', tls.key),
        up('10.0.0.1:9325', 'another'),
      ]
      await until(
        () => peers.every(({ errors }) => errors.includes('in another terminal')),
        60_000,
        'both peers are ready',
      )

      const consume = async (endpoint: string) => {
        const program = join(root, 'test/client/sqs/consumer.ts')
        const { ended, said } = start(tools, client, [program, endpoint], { NODE_EXTRA_CA_CERTS: tls.cert })
        await ended
        return said
      }
      const { output, errors } = await consume('https://10.0.0.1:9324')
      assert.is(JSON.parse(output || '{}').handled?.length, 10, errors)
      assert.match((await consume('http://10.0.0.1:9325')).errors, 'SignatureDoesNotMatch')

      // Warnings follow the greeting, so they are only complete once the peers have served a client.
      const warned = peers.map(({ errors }) => /not encrypted.* (https?:\S+):/.exec(errors)?.[1])
      assert.equal(warned, [undefined, 'http://10.0.0.1:9325'])
    },
    { deadlineMs: 180_000 },
  )

test.run()
