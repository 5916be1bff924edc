/** `paho-mqtt` and mosquitto's command-line clients, each through three peers. */
import { execFile, spawnSync } from 'node:child_process'
import { join } from 'node:path'
import { promisify } from 'node:util'
import * as assert from 'uvu/assert'
import { programOf } from '../../../sim/bench/systems/daemon.ts'
import { clusterOf } from '../../gateway/mqtt/client.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('client/mqtt')
const run = promisify(execFile)
const slow = { deadlineMs: 120_000 }

const paho = 'paho-mqtt resumes a session on another peer, and gets user properties in order over WebSocket'
if (spawnSync('python3', ['-c', 'from paho.mqtt.client import CallbackAPIVersion']).status !== 0)
  test.skip(paho, 'python3 with paho-mqtt 2 is not here')
else
  test(
    paho,
    async ({ use, signal }) => {
      const addresses = (await clusterOf(use)).servers.map(({ address }) => address)
      const { stdout } = await run('python3', [join(import.meta.dirname, 'devices.py'), ...addresses], { signal })
      assert.is(stdout, 'session: True qos1 qos2\nproperties: paho/answers b=1 2=2 b=3\n')
    },
    slow,
  )

const mosquitto = 'mosquitto_pub and mosquitto_sub pass retained and queued messages in each version of MQTT'
if (programOf('mosquitto_sub') === undefined) test.skip(mosquitto, "mosquitto's clients are not here")
else
  test(
    mosquitto,
    async ({ use, signal }) => {
      const { servers } = await clusterOf(use)
      for (const version of ['mqttv31', 'mqttv311', 'mqttv5']) {
        const call = async (program: string, at: number, ...args: string[]) => {
          const [host, port] = servers[at].address.split(':')
          return (await run(`mosquitto_${program}`, ['-h', host, '-p', port, '-V', version, ...args], { signal }))
            .stdout
        }
        const session = ['-c', '-i', version, '-q', '2', '-t', `${version}/queued/+`]
        await call('sub', 0, ...session, '-E')
        for (const qos of ['1', '2']) await call('pub', 1, '-q', qos, '-t', `${version}/queued/${qos}`, '-m', 'hello')
        assert.is(
          await call('sub', 2, ...session, '-v', '-C', '2'),
          `${version}/queued/1 hello\n${version}/queued/2 hello\n`,
        )
        await call('pub', 0, '-r', '-t', `${version}/state`, '-m', 'on')
        assert.is(await call('sub', 1, '-t', `${version}/state`, '-C', '1'), 'on\n')
      }
    },
    slow,
  )

test.run()
