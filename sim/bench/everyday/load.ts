/** Everyday load: each service has its own queue and connections, and its sender awaits each confirmation. */
import { setTimeout as sleep } from 'node:timers/promises'
import { until } from '../../real/chaos/until.ts'
import type { Figure, Turn } from '../compare.ts'
import { processorMsOfChildren } from '../process-use.ts'
import { medianOf } from '../rounds.ts'

export interface Service {
  /** Resolves when the server has confirmed the message. */
  send(text: string): Promise<unknown>
  close(): Promise<unknown>
}

export interface Place {
  name: string
  /** The worker is on the server after that of the sender. */
  ports: { sender: number; worker: number }
  servers: number
  /** Holds the servers' data directories. */
  folder: string
  onMessage(text: string): void
  onError(error: unknown): void
}

/** Resolves when the worker is ready. The worker acknowledges each message. */
export type OpenService = (place: Place) => Promise<Service>

export const bytes = 256
const fixedRate = 100
const seconds = { warmUp: 40, measured: 10 }
const patienceMs = 60_000

const lessMs = (name: string, digits: number): Figure => ({ name, unit: ' ms', better: 'less', digits })
const names = {
  peakCpu: 'CPU for a message at the peak',
  latency: `median latency at ${fixedRate}/s`,
  cpu: `CPU for a message at ${fixedRate}/s`,
}
export const latencyFigure = names.latency
export const figures: readonly Figure[] = [
  { name: 'peak', unit: '/s', better: 'more' },
  lessMs(names.peakCpu, 2),
  lessMs(names.latency, 1),
  lessMs(names.cpu, 2),
  lessMs('setup', 0),
]

export interface Servers {
  ports: readonly number[]
  folder: string
}

/** When this is called, the servers must be the only children of this process. */
export async function measure(open: OpenService, { ports, folder }: Servers, count: number): Promise<Turn> {
  const serversMs = processorMsOfChildren()
  const services: Service[] = []
  const errors: unknown[] = []
  let latencies: number[] = []
  const portOf = (at: number) => ports[at % ports.length] as number

  const run = async (perSecond: number, forSeconds: number) => {
    latencies = []
    let sent = 0
    const [cpuBefore, began] = [serversMs(), performance.now()]
    const keepSending = async ({ send }: Service) => {
      for (;;) {
        if (Number.isFinite(perSecond)) await sleep((Math.random() * 2_000 * count) / perSecond)
        if (performance.now() > began + 1_000 * forSeconds || errors.length > 0) return
        await send(String(performance.now()).padEnd(bytes))
        sent++
      }
    }
    await Promise.all(services.map(keepSending))
    await until(() => latencies.length >= sent || errors.length > 0, patienceMs, 'all messages arrive')
    if (errors.length > 0) throw errors[0]
    const [rate, cpuMs] = [(1_000 * sent) / (performance.now() - began), (serversMs() - cpuBefore) / sent]
    return { rate, cpuMs, latencyMs: medianOf(latencies) }
  }

  try {
    const began = performance.now()
    for (let at = 0; at < count; at++)
      services.push(
        await open({
          name: `service-${at}`,
          ports: { sender: portOf(at), worker: portOf(at + 1) },
          servers: ports.length,
          folder,
          onMessage: (text) => latencies.push(performance.now() - Number(text)),
          onError: (error) => errors.push(error),
        }),
      )
    const setup = performance.now() - began
    await run(Number.POSITIVE_INFINITY, seconds.warmUp)
    const fixed = await run(fixedRate, seconds.measured)
    const peak = await run(Number.POSITIVE_INFINITY, seconds.measured)
    return {
      figures: {
        peak: peak.rate,
        [names.peakCpu]: peak.cpuMs,
        [names.latency]: fixed.latencyMs,
        [names.cpu]: fixed.cpuMs,
        setup,
      },
      beside: `after ${seconds.warmUp} s of warm-up`,
    }
  } finally {
    await Promise.all(services.map(({ close }) => close()))
  }
}
