/** Compares Grapevine with mosquitto at QoS 1, using the package `mqtt` for both. */
import { fork } from 'node:child_process'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Brokers } from '../brokers.ts'
import type { Comparison, Turn } from '../compare.ts'
import { freePort, programOf, versionIn } from '../systems/daemon.ts'
import type { MqttTask } from '../systems/mqtt-user.ts'
import { installed } from '../systems/package.ts'
import { bothVersions, rateFigure, type Served, servedComparison, servedPeers } from './served.ts'

type Workload = Pick<MqttTask, 'publishers' | 'inFlight' | 'messages'>

const bytes = 100
const patienceMs = 600_000
const workloads: Workload[] = [
  { publishers: 1, inFlight: 1_000, messages: 150_000 },
  { publishers: 100, inFlight: 1, messages: 60_000 },
  { publishers: 1, inFlight: 20, messages: 60_000 },
  { publishers: 1, inFlight: 1, messages: 10_000 },
]
const nameOf = ({ publishers, inFlight }: Workload) => `${publishers} × ${inFlight} in flight`

const program = programOf('mosquitto')
export const mosquitto: Served = {
  durability: 'only in memory',
  needs: 'mosquitto',
  version: () => program && versionIn(program, ['-h']),
  async start(folder) {
    const [port, config] = [await freePort(), join(folder, 'mosquitto.conf')]
    // By default, mosquitto drops messages when a subscriber is 1,000 behind.
    const settings = ['allow_anonymous true', 'set_tcp_nodelay true', 'max_queued_messages 0']
    writeFileSync(config, [`listener ${port} 127.0.0.1`, ...settings, ''].join('\n'))
    return [{ port, program: program ?? 'mosquitto', args: ['-c', config] }]
  },
}

export function mqttComparison(): Comparison<string> {
  const peer = servedPeers('mqtt', 1)
  return servedComparison({
    name: 'mqtt',
    title: `MQTT: messages of ${bytes} B with QoS 1, from the publishers to one subscriber`,
    client: installed('mqtt'),
    figures: workloads.map(nameOf).map(rateFigure),
    aims: [{ of: 'grapevine', figure: '100 × 1 in flight', to: 'mosquitto', ratio: 0.6 }],
    systems: {
      ...bothVersions('mqtt'),
      mosquitto,
      'grapevine-unsynced': {
        ...peer,
        durability: 'written before it confirms, and synced every second',
        start: async (folder) =>
          (await peer.start(folder)).map((each) => ({ ...each, args: [...each.args, '--sync-every', '1s'] })),
      },
      'grapevine-3': servedPeers('mqtt', 3),
    },
    measure,
  })
}

async function measure({ ports }: Brokers): Promise<Turn['figures']> {
  const start = () => fork(join(import.meta.dirname, '../systems/mqtt-user.ts'))
  const [publisher, receiver] = [start(), start()]
  const answerOf = (child: typeof publisher) => once(child, 'message', { signal: AbortSignal.timeout(patienceMs) })
  /** Times from the first publish until the subscriber has all messages. */
  const rateOf = async (workload: Workload) => {
    const taskOf = (role: MqttTask['role'], port = 0): MqttTask => ({ ...workload, role, port, bytes })
    receiver.send(taskOf('receive', ports.at(-1)))
    await answerOf(receiver)
    publisher.send(taskOf('publish', ports[0]))
    await answerOf(publisher)
    const begun = performance.now()
    await Promise.all([publisher, receiver].map(answerOf))
    return (1_000 * workload.messages) / (performance.now() - begun)
  }
  try {
    for (const workload of workloads) await rateOf({ ...workload, messages: workload.messages / 4 })
    const figures: Turn['figures'] = {}
    for (const workload of workloads) figures[nameOf(workload)] = await rateOf(workload)
    return figures
  } finally {
    for (const child of [publisher, receiver]) child.kill()
  }
}
