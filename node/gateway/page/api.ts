/**
 * Calls the HTTP API of the peer with a session token. The console gets the token for a password, or for the
 * one-time code in a sign-in link. All tabs of a browser share the token, until it expires or the peer stops.
 */
import type { CallerJson } from '../http/api/page.ts'
import type { Failure } from '../http/failures.ts'
import { me } from './me.ts'

/** A reverse proxy can publish the consoles of several peers under one host, each under its own path. */
const tokenKey = `grapevine token${location.pathname === '/' ? '' : ` ${location.pathname}`}`

export class ApiError extends Error {
  readonly status: number
  readonly code: string
  readonly data: unknown

  constructor(status: number, { code, message, data }: Failure) {
    super(message)
    this.status = status
    this.code = code
    this.data = data
  }
}

const session = new AbortController()

export function codeInAddress(): string | undefined {
  return /^#([\w-]{32})$/.exec(location.hash)?.[1]
}

/**
 * Signs in. If the URL has a one-time code after the `#`, exchanges the code for a token. Returns false if this browser
 * has no valid token.
 */
export async function enter(): Promise<boolean> {
  const word = codeInAddress()
  if (word !== undefined) {
    location.replace('#/overview')
    try {
      await signIn({ word })
    } catch (error) {
      if (localStorage.getItem(tokenKey) === null) throw error
    }
  }
  if (localStorage.getItem(tokenKey) === null) return false
  try {
    await identify()
  } catch (error) {
    if (!(error instanceof ApiError && error.status === 401)) throw error
    localStorage.removeItem(tokenKey)
    return false
  }
  return true
}

/** Finds out the user's present role and permissions. */
export async function identify(): Promise<void> {
  const [caller, rights] = await Promise.all([get<CallerJson>('/v1/whoami'), get<object>('/v1/rights')])
  const now = { ...caller, ...rights }
  if (JSON.stringify(now) !== JSON.stringify(me.value)) me.value = now
}

export function hasToken(): boolean {
  return localStorage.getItem(tokenKey) !== null
}

export async function signIn(proof: { word: string } | { user: string; password: string }): Promise<void> {
  localStorage.setItem(tokenKey, (await post<{ token: string }>('/v1/session', proof)).token)
}

export async function signOut(): Promise<void> {
  // Other requests would be refused from now on, and the page would report that before it reloads.
  session.abort()
  try {
    await ask('/v1/session/end', { ...postOf({}), signal: null })
  } finally {
    localStorage.removeItem(tokenKey)
    location.reload()
  }
}

export function get<T>(path: string, query?: Record<string, string>): Promise<T> {
  return ask(query === undefined ? path : `${path}?${new URLSearchParams(query)}`, {})
}

export function post<T>(path: string, body: object = {}): Promise<T> {
  return ask(path, postOf(body))
}

function postOf(body: object): Parameters<typeof ask>[1] {
  return { method: 'POST', body: JSON.stringify(body), headers: { 'content-type': 'application/json' } }
}

async function ask<T>(path: string, options: RequestInit & { headers?: Record<string, string> }): Promise<T> {
  const [token, { signal = session.signal }] = [localStorage.getItem(tokenKey), options]
  let response: Response
  let answer: unknown
  try {
    response = await fetch(`.${path}`, {
      ...options,
      signal,
      headers: { ...options.headers, authorization: `Bearer ${token}` },
    })
    answer = await response.json()
  } catch {
    if (signal?.aborted) return new Promise(() => undefined)
    throw new ApiError(0, { code: 'ApiFailed', message: 'the peer does not respond', data: {} })
  }
  if (!response.ok) throw new ApiError(response.status, answer as Failure)
  return answer as T
}
