/** Pulsar standalone. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { freePort } from './daemon.ts'
import type { BrokerCommand } from './serving-peers.ts'

export const classPath = process.env.PULSAR_CLASSPATH ?? ''
const opened = ['java.io', 'java.nio', 'sun.nio.ch', 'jdk.internal.misc', 'sun.net', 'java.util.zip', 'java.lang']
const modules = [...opened.map((name) => `java.base/${name}`), 'java.management/sun.management']
export const javaArgs = [
  '-Xmx2G',
  ...modules.flatMap((name) => ['--add-opens', `${name}=ALL-UNNAMED`]),
  '-cp',
  classPath,
]

export async function standalone(folder: string): Promise<BrokerCommand[]> {
  const [port, config] = [await freePort(), join(folder, 'standalone.conf')]
  const settings = {
    ...{ clusterName: 'standalone', brokerServicePort: port, webServicePort: await freePort() },
    ...{ bindAddress: '127.0.0.1', advertisedAddress: '127.0.0.1', allowLoopback: true, listeningInterface: 'lo' },
    ...{ managedLedgerDefaultEnsembleSize: 1, managedLedgerDefaultWriteQuorum: 1, managedLedgerDefaultAckQuorum: 1 },
    journalSyncData: true,
  }
  writeFileSync(
    config,
    Object.entries(settings)
      .map(([name, value]) => `${name}=${value}\n`)
      .join(''),
  )
  const folders = ['--metadata-dir', join(folder, 'metadata'), '--bookkeeper-dir', join(folder, 'bookies')]
  const main = ['org.apache.pulsar.PulsarStandaloneStarter', '--config', config, '-nfw', '-nss', ...folders]
  return [{ port, program: 'java', args: [...javaArgs, ...main, '--advertised-address', '127.0.0.1'] }]
}
