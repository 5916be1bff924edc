/**
 * Measures how much of its throughput one tenant keeps while another tenant floods the same peer.
 * Usage: `node sim/bench/tenants.ts [SECONDS]`. See docs/reference/performance.md, "Overload". Exits with 1 if the
 * tenant keeps less than half.
 */
import { execFileSync, fork } from 'node:child_process'
import { once } from 'node:events'
import { setTimeout as sleep } from 'node:timers/promises'
import { connect } from 'amqplib'
import { withBrokers } from './brokers.ts'
import { servingPeers } from './systems/serving-peers.ts'

const body = Buffer.alloc(1_000, 'x')
const steady = { namespace: 'steady/app', connections: 1, inFlight: 100 }
const flood = { namespace: 'noisy/app', connections: 8, inFlight: 2_000 }
const floodRate = '2MB'
/** Lets the flood fill its buffers and use up the burst that its quota allows. */
const settleMs = 2_000

/** Publishes with confirms until the process ends. Returns a function that counts the confirmed messages. */
async function publish(port: number, { namespace, connections, inFlight }: typeof steady): Promise<() => number> {
  let confirmed = 0
  for (let made = 0; made < connections; made++) {
    const connection = await connect(`amqp://127.0.0.1:${port}/${encodeURIComponent(namespace)}`)
    const channel = await connection.on('error', () => undefined).createConfirmChannel()
    await channel.assertQueue('work')
    const send = (): unknown =>
      channel.sendToQueue('work', body, { persistent: true }, (error) => {
        if (error) return
        confirmed++
        send()
      })
    for (let sent = 0; sent < inFlight; sent++) send()
  }
  return () => confirmed
}

async function compare(seconds: number): Promise<boolean> {
  let cli: string[] = []
  const start = async (folder: string) => {
    const peers = await servingPeers('amqp', folder, 1)
    cli = peers[0]?.args.slice(0, 4).filter((arg) => arg !== 'up') ?? []
    return peers
  }
  return withBrokers(start, async ({ ports: [port = 0] }) => {
    const tenant = (...args: string[]) =>
      execFileSync(process.execPath, [...cli.slice(0, 1), 'tenant', ...args, ...cli.slice(1)], { stdio: 'pipe' })
    tenant('create', 'noisy', '--max-rate', floodRate)
    const confirmed = await publish(port, steady)
    const measure = async () => {
      await sleep(settleMs)
      const [before, begun] = [confirmed(), performance.now()]
      await sleep(seconds * 1_000)
      return (1_000 * (confirmed() - before)) / (performance.now() - begun)
    }
    const alone = await measure()
    const report = (what: string, rate: number) =>
      console.log(
        `${what.padEnd(32)}${rate.toFixed(0).padStart(8)}/s ${((100 * rate) / alone).toFixed(0).padStart(4)} %`,
      )
    report('alone', alone)
    const flooder = fork(import.meta.filename, ['flood', String(port)])
    await once(flooder, 'message')
    const limited = await measure()
    report(`beside a flood held to ${floodRate}/s`, limited)
    tenant('set', 'noisy', '--max-rate', 'none')
    const unlimited = await measure()
    report('beside a flood without a quota', unlimited)
    flooder.kill()
    return Math.min(limited, unlimited) >= alone / 2
  })
}

const [first = '10', floodedPort] = process.argv.slice(2)
if (first === 'flood') {
  process.once('disconnect', () => process.exit())
  const publishing = publish(Number(floodedPort), flood)
  process.send?.('begun')
  await publishing
} else process.exit((await compare(Number(first))) ? 0 : 1)
