/**
 * Strips line breaks from queue and exchange names in requests, as RabbitMQ does. A client that reads a name from a
 * file may send the name with a trailing line break.
 */
import type { Scope } from '../../broker/scope.ts'

const nameFields = ['queue', 'exchange', 'source', 'destination'] as const
type Names = Partial<Record<(typeof nameFields)[number], string>>

export function hasLineBreaks(fields: object): boolean {
  const names: Names = fields
  return nameFields.some((field) => names[field] !== undefined && /[\r\n]/.test(names[field]))
}

/**
 * Returns `fields` with the line breaks removed from all names. A name keeps its line breaks if a queue or exchange
 * with exactly that name exists.
 */
export async function withoutLineBreaks({ queues, exchanges }: Scope, fields: object): Promise<object> {
  const changed: Names = { ...fields }
  for (const field of nameFields) {
    const name = changed[field] ?? ''
    const stripped = name.replace(/[\r\n]/g, '')
    if (stripped !== name && (await (field === 'queue' ? queues : exchanges).find(name)) === undefined)
      changed[field] = stripped
  }
  return changed
}
