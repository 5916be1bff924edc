/** The faults of sending: a message is stored, but its confirmation comes late or is lost. */
import { sleep } from '../../base/async.ts'
import { GrapevineError } from '../../base/errors.ts'
import { withOverrides } from '../../base/overrides.ts'
import type { Clock } from '../../base/ports.ts'
import type { BrokerLog, ScopeLogs } from '../../broker/logs.ts'
import type { Producer, SendOutcomes } from '../../broker/producer.ts'
import type { Dice } from './dice.ts'

export interface Weather {
  readonly dice: Dice
  readonly clock: Clock
}

function delayMsOf(dice: Dice, place: string): number {
  return dice.strikes('slow', place, `a confirmation of ${place} is late`) ? 200 + dice.draw('delay', 1_300) : 0
}

function isLost(dice: Dice, place: string): boolean {
  return dice.strikes('lost-confirm', place, `${place} has stored a message, but the sender gets an error`)
}

export async function confirmBadly<T>({ dice, clock }: Weather, place: string, storing: Promise<T>): Promise<T> {
  const receipt = await storing
  const delayMs = delayMsOf(dice, place)
  if (delayMs > 0) await sleep(clock, delayMs)
  if (!isLost(dice, place)) return receipt
  const data = { wanted: 1, copies: 0, timeoutMs: 0, feed: '', seq: 0 }
  throw new GrapevineError('ConfirmTimeout', 'chaos has lost the confirmation: the message may be stored', data)
}

export function faultyProducer({ dice, clock }: Weather, place: string, producer: Producer): Producer {
  const faulty = (outcomes: SendOutcomes) => {
    const confirm = (tag: number) => (isLost(dice, place) ? outcomes.onFailed(tag) : outcomes.onStored(tag))
    const onStored = (first: number, count = 1) => {
      for (let tag = first; tag < first + count; tag++) {
        const delayMs = delayMsOf(dice, place)
        if (delayMs > 0) clock.after(delayMs, () => confirm(tag))
        else confirm(tag)
      }
    }
    return outcomes.isConfirmed ? withOverrides(outcomes, { onStored }) : outcomes
  }
  // A gateway replaces the outcomes when its client turns confirms on.
  let current = faulty(producer.outcomes)
  const set = (outcomes: SendOutcomes) => {
    current = faulty(outcomes)
  }
  return Object.defineProperty(producer, 'outcomes', { get: () => current, set })
}

/**
 * After a lost confirmation, a producer of a log sends all of its later entries again. If each of those were an
 * occasion, a long pipeline would never end.
 */
const pipelinedPerOccasion = 100

export function faultyLogs(weather: Weather, logs: ScopeLogs): ScopeLogs {
  let [pending, pipelined] = [0, 0]
  const confirm = (log: string, storing: Promise<number>) => {
    const isOccasion = pending++ === 0 || ++pipelined % pipelinedPerOccasion === 0
    return (isOccasion ? confirmBadly(weather, `log ${log}`, storing) : storing).finally(() => pending--)
  }
  const faulty = (log: BrokerLog | undefined) =>
    log &&
    withOverrides(log, {
      partition(number) {
        const partition = log.partition(number)
        return (
          partition && withOverrides(partition, { append: (...block) => confirm(log.name, partition.append(...block)) })
        )
      },
    })
  return withOverrides(logs, {
    find: (...name) => faulty(logs.find(...name)),
    byId: (...id) => faulty(logs.byId(...id)),
    create: (...log) => logs.create(...log).then(faulty),
  })
}
