/**
 * The signing keys of an OpenID Connect provider. They are fetched again when they are old, and when a token names an
 * unknown key. While the provider is down, the last keys that any peer has fetched stay in use.
 */
import { createLocalJWKSet, type JSONWebKeySet, type JWTVerifyGetKey } from 'jose'
import { z } from 'zod'
import { sleep, within } from '../../base/async.ts'
import { limits } from '../../base/limits.ts'
import { operatingErrors } from '../../base/tasks.ts'
import { jsonOf } from '../../base/wire/json.ts'
import { getOrAdd } from '../../base/wire/maps.ts'
import type { Broker } from '../contract.ts'
import { isSecure } from './options.ts'

export type KeySetParts = Pick<Broker, 'clock' | 'report' | 'providerKeys'>

const discovery = z.object({ issuer: z.string(), jwks_uri: z.string() })
const text = z
  .string()
  .nullish()
  .transform((value) => value ?? undefined)
/** Leaves out the certificates, which are large. */
const key = z.object({
  kty: z.string(),
  kid: text,
  use: text,
  alg: text,
  crv: text,
  n: text,
  e: text,
  x: text,
  y: text,
})
/** RFC 7517, section 5: a key that cannot be understood is skipped. It must not keep withdrawn keys in use. */
const keySet = z.object({
  keys: z
    .array(z.unknown())
    .min(1)
    .transform((keys) => keys.flatMap((each) => key.safeParse(each).data ?? [])),
})

const byPeer = new WeakMap<object, Map<string, KeySet>>()

export class KeySet {
  readonly #issuer: string
  readonly #parts: KeySetParts
  #keys: { text: string; find: JWTVerifyGetKey } | undefined
  #fetching: Promise<void> | undefined
  /** The stored keys at the time of the last fetch. They are not newer than `#keys`. */
  #superseded: string | undefined
  #triedAt = Number.NEGATIVE_INFINITY
  /** Set from a failed fetch until one succeeds. It ends the trouble. */
  #endOutage: (() => void) | undefined

  private constructor(issuer: string, parts: KeySetParts) {
    this.#issuer = issuer
    this.#parts = parts
  }

  /** All listeners of a peer share the keys. */
  static of(issuer: string, parts: KeySetParts): KeySet {
    const own = getOrAdd(byPeer, parts.providerKeys, () => new Map<string, KeySet>())
    return getOrAdd(own, issuer, () => new KeySet(issuer, parts))
  }

  /** Resolves with undefined if no peer has ever reached the provider. */
  async current(): Promise<JWTVerifyGetKey | undefined> {
    const ageMs = Math.abs(this.#parts.clock.now() - this.#triedAt)
    if (this.#endOutage === undefined) await (ageMs > limits.providerKeysMs ? this.refresh() : undefined)
    // A login does not wait for a provider that is known to be down.
    else if (ageMs > limits.providerRetryMs) this.#parts.clock.tasks.run('fetch the keys', this.refresh())
    const stored = this.#endOutage && this.#parts.providerKeys.get(this.#issuer)
    if (stored && stored !== this.#superseded) this.#use(stored)
    if (this.#keys === undefined) await (this.#fetching ?? this.refresh())
    return this.#keys?.find
  }

  /** Waits a moment after the last fetch, so that tokens with made-up key ids cannot flood the provider. */
  refresh(): Promise<void> {
    const { clock } = this.#parts
    const waitMs = limits.providerPauseMs - Math.abs(clock.now() - this.#triedAt)
    this.#fetching ??= (waitMs > 0 ? sleep(clock, waitMs) : Promise.resolve())
      .then(() => this.#fetch())
      .finally(() => {
        this.#triedAt = clock.now()
        this.#fetching = undefined
      })
    return this.#fetching
  }

  async #fetch(): Promise<void> {
    const [issuer, { clock, report, providerKeys }] = [this.#issuer, this.#parts]
    try {
      const keys = await within(clock, limits.providerTimeoutMs, (signal) => keysOf(issuer, signal))
      this.#use(keys)
      this.#superseded = providerKeys.get(issuer)
      this.#endOutage?.()
      this.#endOutage = undefined
      clock.tasks.run("store the provider's keys", providerKeys.set(issuer, keys), operatingErrors)
    } catch (error) {
      const { message, cause } = Object(error)
      const reason = String(cause?.code ?? cause?.message ?? message)
      this.#endOutage ??= report({ type: 'provider-failed', issuer, reason, time: clock.now() })
    }
  }

  #use(text: string): void {
    const keys = text === this.#keys?.text ? undefined : jsonOf(text, keySet)
    if (keys !== undefined) this.#keys = { text, find: createLocalJWKSet(keys as JSONWebKeySet) }
  }
}

/** The order is fixed, so that peers do not overwrite the stored keys in turn. */
async function keysOf(issuer: string, signal: AbortSignal): Promise<string> {
  const found = await fetchJson(`${issuer.replace(/\/$/, '')}/.well-known/openid-configuration`, discovery, signal)
  if (found.issuer !== issuer) throw new Error(`the provider calls itself ${found.issuer.slice(0, 200)}`)
  if (!isSecure(found.jwks_uri)) throw new Error('the address of its keys does not use https')
  const { keys } = await fetchJson(found.jwks_uri, keySet, signal)
  const texts = keys.map((each) => JSON.stringify(each)).sort()
  return `{"keys":[${texts}]}`
}

async function fetchJson<T>(url: string, shape: z.ZodType<T>, signal: AbortSignal): Promise<T> {
  const { status, body } = await fetch(url, { signal, redirect: 'error' })
  const chunks: Uint8Array[] = []
  let bytes = 0
  for await (const chunk of body ?? []) {
    bytes += chunk.length
    if (bytes > limits.providerAnswerBytesMax) throw new Error(`the answer of ${url} is too large`)
    chunks.push(chunk)
  }
  if (status !== 200) throw new Error(`${url} answers with status ${status}`)
  const value = jsonOf(Buffer.concat(chunks), shape)
  if (value === undefined) throw new Error(`the answer of ${url} is malformed`)
  return value
}
