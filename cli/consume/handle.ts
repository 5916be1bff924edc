import { type GroupRecord, isError, type LogGroupRecord } from '../../node/index.ts'
import { newline, paint, tell, tellIfUnexpected, write } from '../output.ts'
import { jsonLine, logJsonLine } from '../print/json-line.ts'
import type { Template } from '../sub/template.ts'

export type ReceivedRecord = GroupRecord<Uint8Array> | LogGroupRecord<Uint8Array>
/** `refused`: the command failed. `lost`: the lease expired before the outcome was reported. `--json` prints these. */
export type Outcome = 'acknowledged' | 'refused' | 'lost'

export interface PrintOptions {
  format?: Template
  json?: boolean
}

/** Prints a record, and acknowledges it. */
export async function handle(record: ReceivedRecord, options: PrintOptions): Promise<Outcome> {
  const { attempt, fencingToken, value } = record
  try {
    const more = { attempt, fencingToken }
    const line = () => ('partition' in record ? logJsonLine(record, more) : jsonLine(record, more))
    await write(options.json ? line() : (options.format?.(record) ?? Buffer.concat([value, newline])))
  } catch (error) {
    await record.nack().catch(tellIfUnexpected)
    throw error
  }
  return record.ack().then(
    () => 'acknowledged',
    (error) => lost(record.id, error),
  )
}

/** Throws any error but `LeaseLost`. */
export function lost(id: string, error: unknown): 'lost' {
  if (!isError(error, 'LeaseLost')) throw error
  tell(`${paint('red', `record ${id}`)} may be delivered again: ${error.message}`)
  return 'lost'
}
