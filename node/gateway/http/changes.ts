/** Reports who has changed what through an HTTP port. The event names the object, and never holds values or secrets. */
import type { IncomingMessage } from 'node:http'
import { limits } from '../../base/limits.ts'
import type { Broker } from '../contract.ts'
import { fieldsOf } from './api/need.ts'

const namingFields = ['namespace', 'topic', 'queue', 'log', 'exchange', 'group', 'subject', 'peer', 'name', 'id', 'to']

export function reportChange(
  { report, clock }: Pick<Broker, 'report' | 'clock'>,
  { socket }: IncomingMessage,
  { protocol, user, action }: { protocol: string; user: string; action: string },
): void {
  // The text is untrusted and will be printed on terminals.
  const shown = action.slice(0, limits.apiNameCharsMax).replace(/\p{C}/gu, '?')
  report({ type: 'changed', protocol, user, address: socket.remoteAddress ?? '', action: shown, time: clock.now() })
}

/** Returns, for example, `POST /v1/queue/purge queue="jobs"`. */
export function actionOf(route: string, body: unknown): string {
  const named = Object.entries(fieldsOf(body)).filter(
    ([field, name]) => namingFields.includes(field) && typeof name === 'string',
  )
  return [route, ...named.map(([field, name]) => `${field}=${JSON.stringify(name)}`)].join(' ')
}
