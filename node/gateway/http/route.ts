/** The definition of a route. Both the server and the OpenAPI description are generated from these definitions. */
import type { FastifyInstance, FastifyReply, FastifyRequest } from 'fastify'
import type { z } from 'zod'
import { checkShape } from './frame.ts'

export interface Route<Q = unknown, B = unknown> {
  method: 'GET' | 'POST'
  path: string
  summary: string
  /** The type name of the response, or a description of the response. */
  answers: string
  /** Content type. Default: JSON. */
  type?: string
  query?: z.ZodType<Q>
  body?: z.ZodType<B>
  /** A public route needs no token. */
  isPublic?: boolean
  handle(asked: { query: Q; body: B; request: FastifyRequest; reply: FastifyReply }): unknown
}

/** Infers the types of `query` and `body` for `handle`. */
export function route<Q, B>(route: Route<Q, B>): Route {
  return route as Route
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

export function register(app: FastifyInstance, routes: readonly Route[]): void {
  for (const { method, path, type, isPublic = false, query, body, handle } of routes) {
    app.route({
      method,
      url: path,
      config: { isPublic },
      handler: async (request, reply) => {
        if (type !== undefined) reply.type(type)
        return handle({
          query: query && checkShape(request.query, query),
          body: body && checkShape(request.body, body),
          request,
          reply,
        })
      },
    })
  }
}
