import { type Distribution, distributionOf } from '../../distribution.ts'
import type { History } from '../../history.ts'

export interface RequestStats {
  asked: number
  answered: number
  refused: number
  timedOut: number
  unattended: number
  answerMs: Distribution
}

export function requestStatsOf({ requests: { sent } }: History): RequestStats {
  const failed = (code: string) =>
    sent.filter(({ outcome }) => outcome?.type === 'failed' && outcome.code === code).length
  const times = sent.flatMap(({ at, outcome }) => (outcome?.type === 'answered' ? [outcome.at - at] : []))
  return {
    asked: sent.length,
    answered: times.length,
    refused: failed('RequestFailed'),
    timedOut: failed('RequestTimeout'),
    unattended: failed('NoResponders'),
    answerMs: distributionOf(times),
  }
}
