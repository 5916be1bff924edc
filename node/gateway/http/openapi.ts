/** Generates the OpenAPI 3.1 description of the API from the route definitions. */
import { z } from 'zod'
import { version } from '../../base/version.ts'
import { api, sockets } from './api/api.ts'
import type { Definition } from './api/definition.ts'

const failure = {
  description: 'The request failed. The body has the fields of a `GrapevineError`.',
  content: {
    'application/json': {
      schema: {
        type: 'object',
        required: ['code', 'message', 'data'],
        properties: { code: { type: 'string' }, message: { type: 'string' }, data: { type: 'object' } },
      },
    },
  },
}

export function describeApi(): object {
  const paths: Record<string, object> = {}
  for (const [route, definition] of Object.entries(api)) {
    const [method = '', path = ''] = route.split(' ')
    paths[path] = { ...paths[path], [method.toLowerCase()]: operationOf(definition) }
  }
  for (const [path, { summary }] of Object.entries(sockets)) paths[path] = { get: socketOperation(summary) }
  return {
    openapi: '3.1.0',
    info: {
      title: 'Grapevine: the local API of a peer',
      version,
      description:
        'Every request needs the password of a user, or the token from the file `token` in the data directory of the peer. The only exceptions are the files of the web console and `/v1/session`. Requests from another origin are refused.',
      license: { name: 'MIT', identifier: 'MIT' },
    },
    security: [{ token: [] }, { user: [] }],
    paths,
    components: {
      securitySchemes: { token: { type: 'http', scheme: 'bearer' }, user: { type: 'http', scheme: 'basic' } },
    },
  }
}

function operationOf({ summary, answers, type = 'application/json', query, body, needs }: Definition): object {
  return {
    summary: summary,
    ...(needs === 'nothing' && { security: [] }),
    ...(query && { parameters: parametersOf(schemaOf(query)) }),
    ...(body && { requestBody: { required: true, content: { 'application/json': { schema: schemaOf(body) } } } }),
    responses: { 200: { description: answers?.description ?? '{}', content: { [type]: {} } }, default: failure },
  }
}

function socketOperation(summary: string): object {
  return {
    summary: `${summary} This endpoint is a WebSocket.`,
    parameters: [{ name: 'upgrade', in: 'header', required: true, schema: { const: 'websocket' } }],
    responses: { 101: { description: 'The connection is upgraded to a WebSocket.' }, default: failure },
  }
}

interface ObjectSchema {
  properties?: Record<string, object>
  required?: string[]
}

function parametersOf({ properties = {}, required = [] }: ObjectSchema): object[] {
  return Object.entries(properties).map(([name, schema]) => ({
    name,
    in: 'query',
    required: required.includes(name),
    schema,
  }))
}

function schemaOf(shape: z.ZodType): ObjectSchema {
  const { $schema: _, ...schema } = z.toJSONSchema(shape, { io: 'input', unrepresentable: 'any' })
  return schema as ObjectSchema
}
