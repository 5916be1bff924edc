/** Serves routes: checks each request against its definition in `api/`, and calls its handler. */
import type { FastifyInstance, FastifyReply, FastifyRequest } from 'fastify'
import type { z } from 'zod'
import type { Api, Route } from './api/api.ts'
import type { Answers, Definition, Definitions } from './api/definition.ts'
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
    isPublic?: boolean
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
  for (const [route, { type, isPublic = false, query, body, answers }] of Object.entries<Definition>(definitions)) {
    const [method = '', url = ''] = route.split(' ')
    const handle = handlers[route as keyof D] as Handler<unknown, unknown, unknown>
    app.route({
      method,
      url,
      config: { isPublic },
      handler: async (request, reply) => {
        if (type !== undefined) reply.type(type)
        const result = await handle({
          query: query && checkShape(request.query, query),
          body: body && checkShape(request.body, body),
          request,
          reply,
        })
        return answers === undefined ? {} : result
      },
    })
  }
}
