/** The statistics of a log, added up over all peers. Each peer counts what it has stored as a leader, or delivered. */
import { getOrAdd } from '../base/wire/maps.ts'
import { logNameOf } from '../base/wire/topic.ts'
import type { FlowEvent, FlowReadings } from '../messaging/topic/traffic.ts'
import type { Inventory } from './inventory.ts'

export interface Reading {
  readonly total: number
  readonly perSecond: number
  /** 0 if the event has not happened. */
  readonly lastAt: number
}

export class LogTraffic {
  readonly #flows = new Map<string, FlowReadings[]>()

  /** Asks all peers for the flows of all partitions of a log. */
  static async of(inventory: Inventory, logId: string): Promise<LogTraffic> {
    const traffic = new LogTraffic()
    for (const { name, readings } of await inventory.list('logFlows', `${logNameOf(logId)}.`))
      getOrAdd(traffic.#flows, name, () => []).push(readings)
    return traffic
  }

  /** Returns the sum of the flows with these names. */
  sumOf(...names: string[]): (event: FlowEvent) => Reading {
    const flows = names.flatMap((name) => this.#flows.get(name) ?? [])
    return (event) => {
      const sum = { total: 0, perSecond: 0, lastAt: 0 }
      for (const { [event]: [total, perSecond, lastAt] = [0, 0, 0] } of flows) {
        sum.total += total
        sum.perSecond += perSecond
        sum.lastAt = Math.max(sum.lastAt, lastAt)
      }
      return sum
    }
  }
}
