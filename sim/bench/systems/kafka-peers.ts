/** Grapevine peers that serve Kafka's protocol, and a small client for them. */
import { execFileSync } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { join } from 'node:path'
import { Kafka, logLevel } from 'kafkajs'
import { freePort } from './daemon.ts'
import type { BrokerCommand } from './kafka.ts'

const root = join(import.meta.dirname, '../../..')
const command = join(root, 'dist/cli/main.js')

/** Builds the package, because the bundle that users install starts faster and needs less memory than the source. */
export async function grapevinePeers(folder: string, count: number): Promise<BrokerCommand[]> {
  execFileSync('npm', ['run', '--silent', 'build'], { cwd: root })
  const ports = await Promise.all(
    Array.from({ length: count }, async () => ({ port: await freePort(), mesh: await freePort() })),
  )
  const addresses = ports.map(({ mesh }) => `/ip4/127.0.0.1/tcp/${mesh}`)
  const mesh = randomUUID()
  return ports.map(({ port }, i) => {
    const args = [
      ...[command, 'up', '--data', join(folder, `peer-${i}`)],
      ...['--mesh', mesh, '--no-discovery', '--listen', addresses[i] as string],
      ...addresses.slice(0, i).flatMap((address) => ['--join', address]),
      ...(count > 1 ? ['--expect-peers', String(count)] : []),
      ...['--serve', `kafka=127.0.0.1:${port}`, '--kafka-advertise', '127.0.0.1'],
    ]
    return { port, program: process.execPath, args }
  })
}

export function kafkaAt(address: string): Kafka {
  return new Kafka({ brokers: [address], logLevel: logLevel.NOTHING, retry: { retries: 0 } })
}
