/** A client of Confluent's Schema Registry API, which a peer serves too. */
import { type IncomingMessage, request as plainRequest } from 'node:http'
import { request as tlsRequest } from 'node:https'
import { text } from 'node:stream/consumers'
import type { End } from '../migration.ts'
import { timeoutMs } from './broker.ts'
import { Setback } from './failure.ts'

export interface Version {
  readonly subject: string
  readonly version: number
  readonly id: number
  readonly schema: string
  readonly schemaType?: string
  readonly references?: readonly { name: string; subject: string; version: number }[]
  readonly metadata?: unknown
  readonly ruleSet?: unknown
  readonly isDeleted: boolean
}

export interface RegistryEnd extends Pick<End, 'name' | 'user' | 'password' | 'tls'> {
  readonly url: URL
}

const pageSize = 500

export function versionLabelOf({ subject, version }: Pick<Version, 'subject' | 'version'>): string {
  return `${subject} version ${version}`
}

export class Registry {
  readonly name: string
  readonly #end: RegistryEnd

  constructor(end: RegistryEnd) {
    this.name = `the schema registry of ${end.name}`
    this.#end = end
  }

  /** Returns all versions by their labels. Records can still name a deleted version, so those are included. */
  async versions(): Promise<Map<string, Version>> {
    const all = await this.#list(true)
    const live = new Set((await this.#list(false)).map(versionLabelOf))
    return new Map(all.map((each) => [versionLabelOf(each), { ...each, isDeleted: !live.has(versionLabelOf(each)) }]))
  }

  /** Returns the compatibility level that applies to the subject. */
  async levelOf(subject: string): Promise<string | undefined> {
    const path = `config/${encodeURIComponent(subject)}?defaultToGlobal=true`
    return (await this.find<{ compatibilityLevel?: string }>('GET', path))?.compatibilityLevel
  }

  /** Returns the subject's own mode. */
  async modeOf(subject: string): Promise<string | undefined> {
    return (await this.find<{ mode?: string }>('GET', `mode/${encodeURIComponent(subject)}`))?.mode
  }

  /** Resolves with undefined for the status 404. */
  async find<T>(method: string, path: string, body?: object): Promise<T | undefined> {
    const { status, answer } = await this.#exchange(method, path, body)
    if (status === 404) return undefined
    const failed = `${this.name} answers ${method} /${path} with ${status}: ${answer.slice(0, 300)}`
    if (status >= 500 || status === 429 || status === 408) throw new Setback(failed)
    if (status >= 300) throw new Error(failed)
    try {
      return JSON.parse(answer)
    } catch (cause) {
      throw new Error(`${this.name} does not answer with JSON: check its URL`, { cause })
    }
  }

  async ask<T>(method: string, path: string, body?: object): Promise<T> {
    const answer = await this.find<T>(method, path, body)
    if (answer === undefined) throw new Error(`${this.name} does not know ${method} /${path}: check its URL`)
    return answer
  }

  async #list(deleted: boolean): Promise<Version[]> {
    const all: Version[] = []
    for (;;) {
      const page = await this.ask<Version[]>('GET', `schemas?deleted=${deleted}&offset=${all.length}&limit=${pageSize}`)
      all.push(...page)
      if (page.length !== pageSize) return all
    }
  }

  async #exchange(method: string, path: string, body: object | undefined): Promise<{ status: number; answer: string }> {
    const { url, user, password = '', tls } = this.#end
    const options = {
      ...tls,
      method,
      auth: user === undefined ? undefined : `${user}:${password}`,
      headers: body && { 'content-type': 'application/vnd.schemaregistry.v1+json' },
      signal: AbortSignal.timeout(timeoutMs),
    }
    const target = `${url.origin}${url.pathname.replace(/\/?$/, '/')}${path}`
    try {
      const response = await new Promise<IncomingMessage>((resolve, reject) => {
        const request = (url.protocol === 'https:' ? tlsRequest : plainRequest)(target, options, resolve)
        request.on('error', reject).end(body && JSON.stringify(body))
      })
      return { status: response.statusCode ?? 0, answer: await text(response) }
    } catch (cause) {
      const reason = (cause as Error).message || Object(cause).code
      throw new Setback(`${this.name} at ${url.host} does not answer: ${reason}`, { cause })
    }
  }
}
