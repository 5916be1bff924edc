/** Serves routes: checks each request against its definition in `api/`, and calls its handler. */
import type { FastifyInstance, FastifyReply, FastifyRequest } from 'fastify'
import type { z } from 'zod'
import { limits } from '../../base/limits.ts'
import type { Api, Route } from './api/api.ts'
import type { Answers, Definition, Definitions } from './api/definition.ts'
import type { Need } from './api/need.ts'
import type { Caller } from './caller.ts'
import { checkShape } from './frame.ts'

type Checked<D, K extends string> = D extends Record<K, infer S> ? z.output<S> : undefined
export type Body<R extends Route> = Checked<Api[R], 'body'>

type Handler<Q, B, A> = (asked: { query: Q; body: B; request: FastifyRequest; reply: FastifyReply }) => A | Promise<A>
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
  }
  interface FastifyRequest {
    /** Set unless the route needs nothing. */
    apiCaller: Caller
  }
}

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

export function register<D extends Definitions>(app: FastifyInstance, definitions: D, handlers: Handlers<D>): void {
  for (const [route, definition] of Object.entries<Definition>(definitions)) {
    const { type, needs, publishes, isRoutine = publishes, shows, query, body, answers } = definition
    const [method = '', url = ''] = route.split(' ')
    const handle = handlers[route as keyof D] as Handler<unknown, unknown, unknown>
    app.route({
      method,
      url,
      config: { needs, isRoutine, publishes },
      ...(needs === 'nothing' && { bodyLimit: limits.apiLoginBytesMax }),
      handler: async (request, reply) => {
        if (type !== undefined) reply.type(type)
        const result = await handle({
          query: query && checkShape(request.query, query),
          body: body && checkShape(request.body, body),
          request,
          reply,
        })
        if (answers === undefined) return {}
        return shows && !request.apiCaller.has('read-only') ? shows(result as never, request.apiCaller) : result
      },
    })
  }
}
