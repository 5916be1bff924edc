/** Three peers in processes of their own, which serve all protocols and keep their ports when they restart. */
import { randomUUID } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import { Neighbourhood, type PeerProcess, type Start, type Tools } from '../../real/chaos/neighbourhood.ts'
import { freePort } from '../systems/daemon.ts'
import type { ClientName, Ports } from './clients.ts'
import { type Pace, type Report, startTraffic, type Traffic } from './traffic.ts'

export const names = ['a', 'b', 'c'] as const
const protocols = ['amqp', 'sqs', 'kafka', 'mqtt', 'stomp', 'pulsar'] as const
const drainMs = 60_000

export type Reports = Map<ClientName, Report>

export class Cluster {
  readonly neighbourhood: Neighbourhood
  readonly peers: PeerProcess[] = []
  readonly ports: Ports[] = []
  readonly #tools: Tools
  readonly #args: string[][] = []
  #start: Start = {}
  #traffic: Traffic[] = []

  constructor(tools: Tools, main?: string) {
    this.#tools = tools
    this.neighbourhood = new Neighbourhood(tools, main)
  }

  async start(clients: readonly ClientName[], more: readonly string[] = [], start: Start = {}): Promise<void> {
    const [mesh, addresses] = [randomUUID(), [] as string[]]
    this.#start = start
    for (const name of names) {
      const ports = {} as Ports
      for (const protocol of protocols) ports[protocol] = `127.0.0.1:${await freePort()}`
      const serve = protocols.map((protocol) => `${protocol}=${ports[protocol]}`).join()
      const listen = `/ip4/127.0.0.1/tcp/${await freePort()}`
      const joins = addresses.flatMap((address) => ['--join', address])
      const common = ['--mesh', mesh, '--no-discovery', '--expect-peers', '3', '--never-alone', '--never-drop']
      this.#args.push([...common, '--name', name, '--listen', listen, ...joins, '--serve', serve, ...more])
      this.ports.push(ports)
      addresses.push(listen)
      await this.up(this.ports.length - 1)
    }
    const started = clients.map((name) => startTraffic(name, this.ports))
    this.#traffic = await Promise.all(started)
    for (const traffic of this.#traffic) this.#tools.use(() => traffic.stop())
  }

  async up(at: number): Promise<void> {
    this.peers[at] = await this.neighbourhood.up(names[at] as string, this.#args[at], this.#start)
  }

  async report(changeOf: (name: ClientName) => Partial<Pace> = () => ({})): Promise<Reports> {
    const ask = async ({ name, report }: Traffic) => [name, await report(changeOf(name))] as const
    return new Map(await Promise.all(this.#traffic.map(ask)))
  }

  /** Resolves when all confirmed messages have arrived, or when a client has received nothing for a minute. */
  async drained(): Promise<Reports> {
    for (; ; await sleep(500)) {
      const reports = await this.report(() => ({ isConsuming: true }))
      const open = [...reports.values()].filter(({ missing }) => missing > 0)
      if (open.every(({ pauseMs }) => pauseMs > drainMs)) return reports
    }
  }
}
