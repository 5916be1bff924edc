/** The commands that start a cluster of peers that serve one protocol. */
import { randomUUID } from 'node:crypto'
import { join } from 'node:path'
import { freePort } from './daemon.ts'
import { builtFile } from './package.ts'

export interface BrokerCommand {
  /** The port for clients. */
  port: number
  program: string
  args: string[]
}

export function servingPeers(
  protocol: string,
  folder: string,
  count: number,
  checkout?: string,
): Promise<BrokerCommand[]> {
  return peersRunBy(builtFile('cli/main.js', checkout), protocol, folder, count)
}

/** `command` is the main file of the command line, built or not. */
export async function peersRunBy(
  command: string,
  protocol: string,
  folder: string,
  count: number,
): Promise<BrokerCommand[]> {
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
      ...(protocol === 'api' ? ['--api', `127.0.0.1:${port}`] : ['--serve', `${protocol}=127.0.0.1:${port}`]),
      ...(protocol === 'kafka' ? ['--kafka-advertise', '127.0.0.1'] : []),
    ]
    return { port, program: process.execPath, args }
  })
}
