/** Asks the peers how their pushes fare, and sums up the answers. */
import { z } from 'zod'
import { within } from '../../base/async.ts'
import { limits } from '../../base/limits.ts'
import type { Clock } from '../../base/ports.ts'
import type { PeerId, PushStatus } from '../../base/types.ts'
import type { Calls } from '../../cluster/members/calls.ts'
import { isEndpoint, type PushSettings } from './settings.ts'

const question = z.object({ queue: z.string(), origin: z.string().refine(isEndpoint) })
const report = z.object({
  isAllowed: z.boolean(),
  /** The problem of the latest attempt, and that attempt's age. */
  problem: z.string().optional(),
  ageMs: z.number().optional(),
})
export type Question = z.infer<typeof question>
export type Report = z.infer<typeof report>
type PeerReport = Report & { peer: PeerId }

export const pushReports = { name: 'push-reports', request: z.array(question), answer: z.array(report) }

export interface SurveyParts {
  calls: Calls
  steady: Clock
  /** Returns the running peers, including this peer. */
  peers(): PeerId[]
}

/** Resolves with the reports for each question. */
export async function survey({ calls, steady, peers }: SurveyParts, questions: Question[]): Promise<PeerReport[][]> {
  const reports = questions.map((): PeerReport[] => [])
  const ask = async (peer: PeerId, signal: AbortSignal) => {
    for (let from = 0; from < questions.length; from += limits.pushesAskedMax) {
      const answer = await calls.call(peer, pushReports, questions.slice(from, from + limits.pushesAskedMax), signal)
      if (answer === undefined) return
      for (const [at, each] of answer.entries()) reports[from + at]?.push({ ...each, peer })
    }
  }
  await Promise.all(peers().map((peer) => within(steady, limits.inventoryAskMs, (signal) => ask(peer, signal))))
  return reports
}

/** What keeps all peers from delivering. */
export type Obstacle = 'forbidden' | 'gone' | 'stream'

export function statusOf(settings: PushSettings, reports: readonly PeerReport[], obstacle?: Obstacle): PushStatus {
  const { concurrency = limits.pushConcurrency, timeoutMs = limits.pushTimeoutMs, owner } = settings
  const url = new URL(settings.url)
  url.password &&= '****'
  const allowed = reports.filter(({ isAllowed }) => isAllowed)
  const status = { url: url.href, concurrency, timeoutMs, peers: allowed.map(({ peer }) => peer).sort() }
  if (obstacle === 'gone') return { ...status, state: 'gone', problem: 'the endpoint answered with status 410' }
  if (obstacle === 'stream') return { ...status, state: 'failing', problem: 'a stream cannot be pushed' }
  if (obstacle === 'forbidden')
    return { ...status, state: 'forbidden', problem: `user ${owner?.user} may not read ${owner?.reads}` }
  const tried = (allowed.length > 0 ? allowed : reports).filter(({ ageMs }) => ageMs !== undefined)
  const problem = tried.sort((a, b) => (a.ageMs ?? 0) - (b.ageMs ?? 0))[0]?.problem
  if (allowed.length === 0)
    return { ...status, state: 'not-allowed', problem: problem ?? `no running peer may call ${url.host}` }
  return problem === undefined ? { ...status, state: 'active' } : { ...status, state: 'failing', problem }
}
