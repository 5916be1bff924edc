/** Polls the API of the peer. Each path is polled only while a view that needs its data is open. */
import { computed, type Signal, signal } from '@preact/signals'
import { useEffect, useRef, useState } from 'preact/hooks'
import type {
  ClusterInventory,
  ExchangeSummary,
  GroupSummary,
  LinkSummary,
  PeerStatus,
  PushStatus,
  QueueSummary,
  ScheduleSummary,
} from '../../base/types.ts'
import type { LogsJson } from '../http/api/page.ts'
import { ApiError, get, hasToken, identify } from './api.ts'
import { isAdministrator, seesCluster } from './me.ts'
import { isSameNamespace } from './stored-name.ts'
import { messageOf } from './text.ts'

/** The errors of the polls that the open view needs, and whose last request has failed. */
const failures = signal<ReadonlyMap<string, ApiError>>(new Map())
export const trouble = computed<ApiError | undefined>(() => [...failures.value.values()][0])
/** Says why the peer has refused the session's token. */
export const whyEnded = signal<string | undefined>(undefined)
/** A view that opens again shows older data only if they are younger than this. */
const freshMs = 10_000
const statusPath = '/v1/status'
const silenceMs = 5_000
const noAnswer = new ApiError(0, { code: 'ApiFailed', message: 'the peer does not respond', data: {} })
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
  /** Whether a change was made while a request was under way. */
  isOutdated: boolean
  answeredAt: number
  ask(): Promise<void>
}

const polls = new Map<string, Poll>()

/**
 * A hook that polls `path`, and returns the latest response. A recent response is cached, so that a reopened view has
 * data immediately. If `merge` is given, it combines each response with the previous result.
 */
export function usePolled<T>(path: string, everyMs = 2_000, merge?: (now: T, before: T | undefined) => T) {
  const poll = pollOf(path, merge as Merge)
  const isStale = poll.users === 0 && Date.now() - poll.answeredAt > freshMs
  useEffect(() => {
    if (poll.users++ === 0) {
      if (Date.now() - poll.answeredAt > freshMs) poll.answer.value = undefined
      void poll.ask()
      poll.timer = setInterval(() => void poll.ask(), everyMs)
    }
    return () => {
      if (--poll.users > 0) return
      clearInterval(poll.timer)
      setFailure(path, undefined)
    }
  }, [poll, path, everyMs])
  const answer = poll.answer.value as T | undefined
  return isStale || !mayAsk(path) ? undefined : answer
}

export interface Loaded<T> {
  /** The last result. It stays if a later attempt fails. */
  value: T | undefined
  failure: string
  isBusy: boolean
  /** Loads again, or replaces the value with the result of `other`. */
  reload(other?: () => Promise<T>): Promise<void>
}

/** A hook that calls `load` once for each `key`, and again after each change that the user makes. */
export function useLoaded<T>(key: string, load: () => Promise<T>): Loaded<T> {
  const [state, setState] = useState<{ key: string; value?: T | undefined; failure?: string; isBusy?: boolean }>({
    key,
  })
  const turn = useRef(0)
  const reload = async (other = load) => {
    const ours = ++turn.current
    setState((before) => ({ key, value: before.key === key ? before.value : undefined, isBusy: true }))
    const result = await other().then(
      (value) => ({ value }),
      (error) => ({ failure: messageOf(error) }),
    )
    if (ours === turn.current) setState(({ value }) => ({ key, value, ...result }))
  }
  // biome-ignore lint/correctness/useExhaustiveDependencies: `key` covers the inputs of `load`
  useEffect(() => void reload(), [key, changes.value])
  const { value, failure = '', isBusy = false } = state.key === key ? state : { value: undefined }
  return { value, failure, isBusy, reload }
}

/** Follows the user's role and permissions, which an administrator can change at any time. */
export function useIdentity(): void {
  useEffect(() => {
    const timer = setInterval(() => document.hidden || identify().catch(noteEnd), 4_000)
    return () => clearInterval(timer)
  }, [])
}

function noteEnd(error: unknown): void {
  if (!(error instanceof ApiError && error.status === 401)) return
  whyEnded.value ??= hasToken()
    ? error.message.replace('the session has ended, because ', '')
    : 'another tab has signed out'
}

function setFailure(path: string, error: ApiError | undefined): void {
  if (failures.peek().get(path)?.message === error?.message) return
  const changed = new Map(failures.peek())
  if (error === undefined) changed.delete(path)
  else changed.set(path, error)
  failures.value = changed
}

/** Returns the cached response of a poll, and makes no request. */
export function lastPolled<T>(path: string): T | undefined {
  return polls.get(path)?.answer.value as T | undefined
}

/** Reloads the data of the current view. Call this after the user has changed something on the peer. */
export function refresh(): void {
  changes.value++
  for (const poll of polls.values()) {
    poll.isOutdated = poll.isAsking
    if (poll.users > 0) void poll.ask()
    else poll.answeredAt = 0
  }
}

export const useStatus = () => usePolled<PeerStatus>(statusPath)
export const useHasMajority = () => useStatus()?.hasMajority !== false
export const useInventory = () => usePolled<ClusterInventory>('/v1/inventory', 4_000)
/** The lists of all queues and groups are cut off at a limit, so a view of one object must ask by name. */
export const useQueue = (name: string) => usePolled<QueueSummary[]>(`/v1/queues?${new URLSearchParams({ name })}`)
export const useGroups = (topic?: string) =>
  usePolled<GroupSummary[]>(topic === undefined ? '/v1/groups' : `/v1/groups?${new URLSearchParams({ topic })}`)
/** Returns the stored names of the other durable queues in the namespace of `name`. */
export const useOtherQueues = (name: string): string[] =>
  (useInventory()?.queues ?? []).flatMap(({ storedName, isTemporary }) =>
    !isTemporary && storedName !== name && isSameNamespace(storedName, name) ? storedName : [],
  )
export const usePush = (queue: string) =>
  usePolled<{ push?: PushStatus }>(`/v1/queue/push?${new URLSearchParams({ queue })}`, 4_000)
export const useExchanges = () => usePolled<ExchangeSummary[]>('/v1/exchanges')
export const useLinks = () => usePolled<LinkSummary[]>('/v1/links', 4_000)
export const useSchedules = () => usePolled<ScheduleSummary[]>('/v1/schedules', 4_000)
export const useLogs = () => usePolled<LogsJson>('/v1/logs/status', 4_000)

type Merge = ((now: unknown, before: unknown) => unknown) | undefined

/** Views share their parts, so a view can contain a part that this user may not see. That part then has no data. */
function mayAsk(path: string): boolean {
  if (path === '/v1/users') return isAdministrator()
  return (
    seesCluster() ||
    !/^\/v1\/(peers|peers\/balance|friends|tenants|links|mesh|health|history\?of=(total|peer)$)/.test(path)
  )
}

function pollOf(path: string, merge: Merge): Poll {
  const known = polls.get(path)
  if (known !== undefined) return known
  const poll: Poll = {
    answer: signal(undefined),
    users: 0,
    isAsking: false,
    isOutdated: false,
    answeredAt: 0,
    async ask() {
      if (poll.isAsking || document.hidden || !mayAsk(path)) return
      poll.isAsking = true
      poll.isOutdated = false
      // A paused peer keeps its connections open. Other requests may be slow for good reasons.
      const silence = path === statusPath ? setTimeout(() => setFailure(path, noAnswer), silenceMs) : undefined
      try {
        const now = await get<unknown>(path)
        poll.answer.value = merge === undefined ? now : merge(now, poll.answer.value)
        poll.answeredAt = Date.now()
        setFailure(path, undefined)
      } catch (error) {
        noteEnd(error)
        if (poll.users > 0) setFailure(path, error instanceof ApiError ? error : noAnswer)
      } finally {
        clearTimeout(silence)
        poll.isAsking = false
      }
      if (poll.isOutdated && poll.users > 0) await poll.ask()
    },
  }
  polls.set(path, poll)
  return poll
}
