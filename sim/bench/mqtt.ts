/**
 * Compares Grapevine with mosquitto at QoS 1, using the package `mqtt` for both.
 * Usage: `node sim/bench/mqtt.ts [SYSTEM...]`. See docs/performance.md, "MQTT clients".
 */
import { fork } from 'node:child_process'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type Brokers, type CommandsIn, rateOf, withBrokers } from './brokers.ts'
import { freePort, programOf } from './systems/daemon.ts'
import type { MqttTask } from './systems/mqtt-user.ts'
import { servingPeers } from './systems/serving-peers.ts'

const only = process.argv.slice(2)
const bytes = 100
const workloads = [
  { publishers: 1, inFlight: 1_000, messages: 150_000 },
  { publishers: 100, inFlight: 1, messages: 60_000 },
  { publishers: 1, inFlight: 20, messages: 60_000 },
  { publishers: 1, inFlight: 1, messages: 10_000 },
]
const systems: Record<string, CommandsIn> = {
  grapevine: (folder) => servingPeers('mqtt', folder, 1),
  async mosquitto(folder) {
    const [port, config] = [await freePort(), join(folder, 'mosquitto.conf')]
    // By default, mosquitto drops messages when a subscriber is 1,000 behind.
    const settings = ['allow_anonymous true', 'set_tcp_nodelay true', 'max_queued_messages 0']
    writeFileSync(config, [`listener ${port} 127.0.0.1`, ...settings, ''].join('\n'))
    return [{ port, program: programOf('mosquitto') ?? 'mosquitto', args: ['-c', config] }]
  },
  async 'grapevine-unsynced'(folder) {
    const peers = await servingPeers('mqtt', folder, 1)
    return peers.map((peer) => ({ ...peer, args: [...peer.args, '--sync-every', '1s'] }))
  },
  'grapevine-3': (folder) => servingPeers('mqtt', folder, 3),
}

async function measure(system: string, brokers: Brokers): Promise<void> {
  const start = () => fork(join(import.meta.dirname, 'systems/mqtt-user.ts'))
  const [publisher, receiver] = [start(), start()]
  /** Returns the time from the first publish until the subscriber has all messages. */
  const run = async (workload: (typeof workloads)[number]) => {
    const taskOf = (role: MqttTask['role'], port = 0): MqttTask => ({ ...workload, role, port, bytes })
    receiver.send(taskOf('receive', brokers.ports.at(-1)))
    await once(receiver, 'message')
    publisher.send(taskOf('publish', brokers.ports[0]))
    await once(publisher, 'message')
    const begun = performance.now()
    await Promise.all([once(publisher, 'message'), once(receiver, 'message')])
    return performance.now() - begun
  }
  try {
    for (const workload of workloads) await run({ ...workload, messages: workload.messages / 4 })
    for (const workload of workloads) {
      const name = `${workload.publishers} × ${workload.inFlight} in flight`
      const rate = await rateOf(brokers, workload.messages, () => run(workload))
      console.log(`${system.padEnd(20)}${name.padEnd(21)}${rate}`)
    }
  } finally {
    for (const child of [publisher, receiver]) child.kill()
  }
}

for (const [system, commandsIn] of Object.entries(systems))
  if (only.length === 0 || only.includes(system)) await withBrokers(commandsIn, (brokers) => measure(system, brokers))
