/** Measures idle queues in a three-node RabbitMQ cluster. Each node has a client that consumes from every queue. */
import { execFileSync } from 'node:child_process'
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { connect } from 'amqplib'
import type { Idle, IdleOptions } from './idle-use.ts'
import { type ProcessUse, processUse } from './process-use.ts'
import { rabbitMqCluster } from './systems/rabbitmq.ts'

/** The buffer size for the list of connections, which can have thousands of entries. */
const listBytesMax = 2 ** 28

export async function measureRabbitMq({ queues, settleMs, measureMs }: IdleOptions): Promise<Idle[]> {
  const folder = mkdtempSync(join(tmpdir(), 'grapevine-idle-'))
  const server = await rabbitMqCluster.start(folder)
  try {
    const connections = await Promise.all(server.place.split(' ').map((place) => connect(place)))
    const channels = await Promise.all(connections.map((connection) => connection.createChannel()))
    const nodes = nodesIn(folder)
    const before = nodes.map(processUse)
    for (const queue of queues)
      for (const channel of channels) {
        await channel.assertQueue(queue)
        await channel.consume(queue, () => undefined)
      }
    await sleep(settleMs)
    const began = nodes.map(useOf)
    await sleep(measureMs)
    const measured = nodes.map((pid, i): Idle => {
      const [end, start, empty] = [useOf(pid), began[i] as NodeUse, before[i] as ProcessUse]
      return {
        bytesPerSecond: ((end.sentBytes - start.sentBytes) / (end.at - start.at)) * 1_000,
        processorShare: (end.processorMs - start.processorMs) / (end.at - start.at),
        bytesPerQueue: (end.memoryBytes - empty.memoryBytes) / queues.length,
      }
    })
    await Promise.all(connections.map((connection) => connection.close()))
    return measured
  } finally {
    await server.stop()
    rmSync(folder, { recursive: true, force: true })
  }
}

/** Returns the process ids of the Erlang VMs that run the RabbitMQ nodes. */
function nodesIn(folder: string): number[] {
  const found = readdirSync('/proc').filter((name) => /^\d+$/.test(name) && commandOf(name).includes(folder))
  return found.filter((name) => /beam/.test(commandOf(name))).map(Number)
}

function commandOf(pid: string): string {
  try {
    return readFileSync(`/proc/${pid}/cmdline`, 'utf8')
  } catch {
    // A process that has ended, or that cannot be inspected, is not our broker.
    return ''
  }
}

interface NodeUse extends ProcessUse {
  sentBytes: number
}

function useOf(pid: number): NodeUse {
  const options = { encoding: 'utf8', maxBuffer: listBytesMax } as const
  const sockets = execFileSync('ss', ['-tinpH', 'state', 'established'], options).split(/\n(?=\S)/)
  const own = sockets.filter((socket) => socket.includes(`pid=${pid},`))
  const sent = own.map((socket) => Number(/bytes_sent:(\d+)/.exec(socket)?.[1] ?? 0))
  return { ...processUse(pid), sentBytes: sent.reduce((sum, bytes) => sum + bytes, 0) }
}
