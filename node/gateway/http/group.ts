/** The routes that inspect and manage consumer groups. Consumers use a WebSocket instead: see `consume.ts`. */
import { z } from 'zod'
import type { Message } from '../../base/types.ts'
import type { ApiBroker } from './broker.ts'
import { type GroupOpening, groupOpening, groupSeek, groupsQuery } from './frame.ts'
import { countFitting, jsonOf, type QueueRecordJson } from './queue.ts'
import { type Route, route } from './route.ts'

const limitedOpening = groupOpening.extend({ max: z.number().optional() })

export interface DeadLettersJson {
  records: (QueueRecordJson & { topic: string })[]
}

/** Converts dead letters to JSON, oldest first. Includes only as many as fit into one response. */
export function deadLettersJsonOf(found: readonly Message<Uint8Array>[]): DeadLettersJson {
  return { records: found.slice(0, countFitting(found)).map((letter) => ({ ...jsonOf(letter), topic: letter.topic })) }
}

export function groupRoutes(broker: ApiBroker): Route[] {
  const groupOf = ({ topic, group, options }: GroupOpening) => broker.group(topic, group, options)
  return [
    route({
      method: 'GET',
      path: '/v1/groups',
      summary: 'Lists the consumer groups of one topic, or of all topics.',
      answers: 'GroupSummary[]',
      query: groupsQuery,
      handle: ({ query }) => broker.peer.groups(query.topic),
    }),
    route({
      method: 'POST',
      path: '/v1/group',
      summary: 'Returns the settings, members and lag of one group, as this peer knows them.',
      answers: 'GroupStatus',
      body: groupOpening,
      handle: ({ body }) => groupOf(body).status(),
    }),
    route({
      method: 'POST',
      path: '/v1/group/seek',
      summary: 'Moves a group to a position.',
      answers: '{}',
      body: groupSeek,
      async handle({ body }) {
        await groupOf(body).seek(body.to)
        return {}
      },
    }),
    route({
      method: 'POST',
      path: '/v1/group/delete',
      summary: 'Deletes a group on all peers.',
      answers: '{}',
      body: groupOpening,
      async handle({ body }) {
        await groupOf(body).delete()
        return {}
      },
    }),
    route({
      method: 'POST',
      path: '/v1/group/dead',
      summary: 'Returns the dead letters of a group without removing them.',
      answers: '{ records }, each with its value as base64 and the name of its topic',
      body: limitedOpening,
      handle: async ({ body }): Promise<DeadLettersJson> =>
        deadLettersJsonOf(await groupOf(body).deadLetters({ ...(body.max !== undefined && { max: body.max }) })),
    }),
    route({
      method: 'POST',
      path: '/v1/group/redrive',
      summary: 'Sends the dead letters of a group back to that group. Other readers of the topic do not receive them.',
      answers: '{ count }',
      body: limitedOpening,
      handle: async ({ body }) => ({
        count: await groupOf(body).redrive({ ...(body.max !== undefined && { max: body.max }) }),
      }),
    }),
  ]
}
