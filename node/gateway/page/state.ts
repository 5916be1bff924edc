/** Polls the API of the peer. Each path is polled only while a view that needs its data is open. */
import { type Signal, signal } from '@preact/signals'
import { useEffect } from 'preact/hooks'
import type {
  ClusterInventory,
  ExchangeSummary,
  GroupSummary,
  LinkSummary,
  PeerStatus,
  QueueSummary,
} from '../../base/types.ts'
import type { LogsJson } from '../http/api/page.ts'
import { ApiError, get } from './api.ts'
import { isAdministrator, seesCluster } from './me.ts'

/** The error of the last poll, if that poll failed. */
export const trouble = signal<ApiError | undefined>(undefined)
/** Whether the peer has refused the session's token. */
export const hasEnded = signal(false)
/** The message about the result of the last action. */
export const notice = signal('')
const noticeMs = 20_000
let noticeTimer: ReturnType<typeof setTimeout> | undefined

export function say(text: string): void {
  notice.value = text
  clearTimeout(noticeTimer)
  if (text !== '') noticeTimer = setTimeout(() => say(''), noticeMs)
}

/** A counter that `refresh()` increments. Views that do not poll watch this counter, and reload when it increases. */
export const changes = signal(0)

interface Poll {
  answer: Signal<unknown>
  users: number
  timer?: ReturnType<typeof setInterval>
  isAsking: boolean
  ask(): Promise<void>
}

const polls = new Map<string, Poll>()

/**
 * A hook that polls `path`, and returns the latest response. The response is cached, so that a reopened view has data
 * immediately. If `merge` is given, it combines each response with the previous result.
 */
export function usePolled<T>(path: string, everyMs = 2_000, merge?: (now: T, before: T | undefined) => T) {
  const poll = pollOf(path, merge as Merge)
  useEffect(() => {
    if (poll.users++ === 0) {
      void poll.ask()
      poll.timer = setInterval(() => void poll.ask(), everyMs)
    }
    return () => {
      if (--poll.users === 0) clearInterval(poll.timer)
    }
  }, [poll, everyMs])
  return poll.answer.value as T | undefined
}

/** Returns the cached response of a poll, and makes no request. */
export function lastPolled<T>(path: string): T | undefined {
  return polls.get(path)?.answer.value as T | undefined
}

/** Reloads the data of the current view. Call this after the user has changed something on the peer. */
export function refresh(): void {
  changes.value++
  for (const poll of polls.values()) if (poll.users > 0) void poll.ask()
}

export const useStatus = () => usePolled<PeerStatus>('/v1/status')
export const useInventory = () => usePolled<ClusterInventory>('/v1/inventory', 4_000)
export const useQueues = () => usePolled<QueueSummary[]>('/v1/queues')
/** The lists of all queues and groups are cut off at a limit, so a view of one object must ask by name. */
export const useQueue = (name: string) => usePolled<QueueSummary[]>(`/v1/queues?${new URLSearchParams({ name })}`)
export const useGroups = (topic?: string) =>
  usePolled<GroupSummary[]>(topic === undefined ? '/v1/groups' : `/v1/groups?${new URLSearchParams({ topic })}`)
export const useExchanges = () => usePolled<ExchangeSummary[]>('/v1/exchanges')
export const useLinks = () => usePolled<LinkSummary[]>('/v1/links', 4_000)
export const useLogs = () => usePolled<LogsJson>('/v1/logs/status', 4_000)

type Merge = ((now: unknown, before: unknown) => unknown) | undefined

/** Views share their parts, so a view can contain a part that this user may not see. That part then has no data. */
function mayAsk(path: string): boolean {
  if (path === '/v1/users') return isAdministrator()
  return seesCluster() || !/^\/v1\/(peers|links|mesh|health|history\?of=(total|peer)$)/.test(path)
}

function pollOf(path: string, merge: Merge): Poll {
  const known = polls.get(path)
  if (known !== undefined) return known
  const poll: Poll = {
    answer: signal(undefined),
    users: 0,
    isAsking: false,
    async ask() {
      if (poll.isAsking || document.hidden || !mayAsk(path)) return
      poll.isAsking = true
      try {
        const now = await get<unknown>(path)
        poll.answer.value = merge === undefined ? now : merge(now, poll.answer.value)
        trouble.value = undefined
      } catch (error) {
        if (error instanceof ApiError && error.status === 401) hasEnded.value = true
        trouble.value =
          error instanceof ApiError ? error : new ApiError(0, { code: 'ApiFailed', message: String(error), data: {} })
      } finally {
        poll.isAsking = false
      }
    },
  }
  polls.set(path, poll)
  return poll
}
