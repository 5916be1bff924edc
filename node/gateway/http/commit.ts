/** The routes for atomic commits and schedules. */
import { z } from 'zod'
import { messageShape } from '../../base/message/addressed.ts'
import type { AddressedMessage } from '../../base/types.ts'
import type { ApiBroker } from './broker.ts'
import { type Route, route } from './route.ts'

const message = messageShape
  .omit({ codec: true })
  .extend({ value: z.base64(), headers: z.record(z.string(), z.string()).optional() })
const schedule = z.strictObject({
  delayMs: z.number().optional(),
  repeat: z.number().optional(),
  periodMs: z.number().optional(),
  cron: z.string().optional(),
})

export function commitRoutes({ peer }: ApiBroker): Route[] {
  return [
    route({
      method: 'POST',
      path: '/v1/commit',
      summary: 'Sends messages and acknowledges received messages, either all or none. Values are in base64.',
      answers: '{}',
      body: z.strictObject({
        send: z.array(message).default([]),
        ack: z.array(z.strictObject({ topic: z.string(), receipt: z.string() })).default([]),
      }),
      async handle({ body }) {
        await peer.commit({ send: body.send.map(messageOf), ack: body.ack })
        return {}
      },
    }),
    route({
      method: 'GET',
      path: '/v1/schedules',
      summary: 'Lists the schedules that have not ended.',
      answers: 'ScheduleSummary[]',
      handle: () => peer.schedules.list(),
    }),
    route({
      method: 'POST',
      path: '/v1/schedule/add',
      summary: 'Stores a message that is sent later, once or repeatedly. The value is in base64.',
      answers: '{ id }',
      body: z.strictObject({ message, schedule }),
      handle: async ({ body }) => ({ id: await peer.schedules.add(messageOf(body.message), body.schedule) }),
    }),
    route({
      method: 'POST',
      path: '/v1/schedule/cancel',
      summary: 'Cancels a schedule. `isCancelled` is false if there is no such schedule.',
      answers: '{ isCancelled }',
      body: z.strictObject({ id: z.string() }),
      handle: async ({ body }) => ({ isCancelled: await peer.schedules.cancel(body.id) }),
    }),
  ]
}

function messageOf(json: z.infer<typeof message>): AddressedMessage {
  return { ...json, value: Buffer.from(json.value, 'base64'), codec: 'bytes' }
}
