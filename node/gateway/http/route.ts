/** Serves routes: checks each request against its definition in `api/`, and calls its handler. */
import type { FastifyInstance, FastifyReply, FastifyRequest } from 'fastify'
import type { z } from 'zod'
import { limits } from '../../base/limits.ts'
import type { Api, Route } from './api/api.ts'
import type { Answers, Definition, Definitions } from './api/definition.ts'
import { fieldsOf, type Need } from './api/need.ts'
import type { Caller } from './caller.ts'
import { checkShape } from './frame.ts'
import type { ApiLogins } from './logins.ts'

type Checked<D, K extends string> = D extends Record<K, infer S> ? z.output<S> : undefined
export type Body<R extends Route> = Checked<Api[R], 'body'>

interface Asked<Q, B> {
  query: Q
  body: B
  request: FastifyRequest
  reply: FastifyReply
  /** Throws `ApiFailed` if the caller has lost its login or its permission since the request began. */
  recheck(): void
}

type Handler<Q, B, A> = (asked: Asked<Q, B>) => A | Promise<A>
export type Handlers<D> = {
  [R in keyof D]: Handler<
    Checked<D[R], 'query'>,
    Checked<D[R], 'body'>,
    D[R] extends { answers: Answers<infer A> } ? A : void
  >
}

declare module 'fastify' {
  interface FastifyContextConfig {
    /** A route without this field needs the peer's token. */
    needs?: Need
    isRoutine?: boolean | undefined
    publishes?: boolean | undefined
    /** Whether the request must wait for a majority. */
    isChange?: boolean
    /** Whether an administrator is admitted even without a majority. */
    isForRepair?: boolean
  }
  interface FastifyRequest {
    /** Set unless the route needs nothing. */
    apiCaller: Caller
  }
}

/** An administrator needs these routes to repair a cluster. See `ApiLogins.callerOf`. */
const repairRoutes: ReadonlySet<string> = new Set<Route>([
  'GET /v1/whoami',
  'GET /v1/rights',
  'GET /v1/status',
  'GET /v1/logs/status',
  'POST /v1/session/end',
  'POST /v1/peers/remove',
  'POST /v1/log/recover',
])

const noCompiler = () => {
  throw new Error('routes check requests with zod')
}

/**
 * Options that stop Fastify from loading its JSON Schema compilers. Loading them would take 5% of a peer's start-up
 * time, and our routes do not need them because they validate with zod. Do not use these options if a server also has
 * routes that rely on JSON Schema.
 */
export const withoutSchemas = {
  schemaController: { compilersFactory: { buildValidator: noCompiler, buildSerializer: noCompiler } },
}

/** Without `logins`, the routes are open to anybody. */
export function register<D extends Definitions>(
  app: FastifyInstance,
  definitions: D,
  handlers: Handlers<D>,
  logins?: ApiLogins,
): void {
  for (const [route, definition] of Object.entries<Definition>(definitions)) {
    const { needs, publishes, isRoutine = publishes, needsNoMajority = needs === 'token' } = definition
    const [method = '', url = ''] = route.split(' ')
    const handle = handlers[route as keyof D] as Endpoint['handle']
    const endpoint = { ...definition, handle, logins: needs === 'nothing' ? undefined : logins }
    const isChange = method === 'POST' && !isRoutine && !needsNoMajority
    app.route({
      method,
      url,
      config: { needs, isRoutine, publishes, isChange, isForRepair: repairRoutes.has(route) },
      ...(needs === 'nothing' && { bodyLimit: limits.apiLoginBytesMax }),
      handler: (request, reply) => answer(endpoint, request, reply),
    })
  }
}

interface Endpoint extends Definition {
  handle: Handler<unknown, unknown, unknown>
  logins: ApiLogins | undefined
}

async function answer(endpoint: Endpoint, request: FastifyRequest, reply: FastifyReply): Promise<unknown> {
  const { type, needs, publishes, delivers, shows, query, body, answers, handle, logins } = endpoint
  const { method, raw, apiCaller: caller } = request
  const input = fieldsOf(method === 'POST' ? request.body : request.query)
  const recheck = () => {
    if (logins === undefined) return
    if (!logins.stillHolds(raw)) throw logins.refusalOf(raw)
    caller.check(needs, input)
  }
  const finish = logins && caller.account && caller.admit(needs, input, bytesOf(request))
  let hasSucceeded = false
  try {
    // Logs keep all headers, as they do for Kafka's clients, and the peer trusts none of them.
    if ((publishes || 'send' in input) && !('log' in input) && finish !== undefined)
      caller.restrictHeaders([input, input.options, input.message, input.send].flat())
    if (type !== undefined) reply.type(type)
    const checked = { query: query && checkShape(request.query, query), body: body && checkShape(request.body, body) }
    const result = await handle({ ...checked, request, reply, recheck })
    hasSucceeded = true
    if (delivers) await caller.view?.fresh()
    if (delivers || method !== 'POST') recheck()
    if (answers === undefined) return {}
    return shows && !caller.has('read-only') ? shows(result as never, caller) : result
  } finally {
    finish?.(hasSucceeded)
  }
}

function bytesOf({ headers, body = '' }: FastifyRequest): number {
  return Number(headers['content-length'] ?? JSON.stringify(body).length)
}
