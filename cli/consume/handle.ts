import { type GroupRecord, isError, type LogGroupRecord } from '../../node/index.ts'
import { brokenPipe, newline, paint, tell, tellIfUnexpected, write, writeJson } from '../output.ts'
import { jsonLine, logJsonLine } from '../print/json-line.ts'
import { exec } from '../process/exec.ts'
import type { Template } from '../sub/template.ts'

export type ReceivedRecord = GroupRecord<Uint8Array> | LogGroupRecord<Uint8Array>
/** `refused`: the command failed. `lost`: the lease expired before the outcome was reported. `--json` prints these. */
export type Outcome = 'acknowledged' | 'refused' | 'lost'

export interface HandleOptions {
  /** Undefined for a queue. */
  group: string | undefined
  leaseMs: number
  exec?: string
  format?: Template
  json?: boolean
}

/** The delay before a failed record is redelivered. It doubles with each attempt. */
const retryMs = { first: 1_000, last: 300_000 }

export async function handle(record: ReceivedRecord, options: HandleOptions): Promise<Outcome> {
  if (options.exec !== undefined) return execute(record, options.exec, options)
  const { attempt, fencingToken, value } = record
  try {
    const more = { attempt, fencingToken }
    const line = () => ('partition' in record ? logJsonLine(record, more) : jsonLine(record, more))
    await write(options.json ? line() : (options.format?.(record) ?? Buffer.concat([value, newline])))
  } catch (error) {
    await record.nack().catch(tellIfUnexpected)
    throw error
  }
  return settle(record, record.ack(), 'acknowledged')
}

async function execute(
  record: ReceivedRecord,
  command: string,
  { json, leaseMs, group }: HandleOptions,
): Promise<Outcome> {
  const { topic, id, key, attempt, fencingToken, time, value } = record
  const env = {
    GRAPEVINE_TOPIC: topic,
    GRAPEVINE_GROUP: group,
    GRAPEVINE_ID: id,
    GRAPEVINE_KEY: key,
    GRAPEVINE_TIME: String(time),
    GRAPEVINE_ATTEMPT: String(attempt),
    GRAPEVINE_FENCING_TOKEN: String(fencingToken),
  }
  const extending = setInterval(() => void record.extend(leaseMs).catch(tellIfUnexpected), leaseMs / 3)
  const { exitCode, isUnread, ms } = await exec(command, { value, env, stdout: json ? 'stderr' : 'stdout' })
    .catch(async (error) => {
      // The command could not start. It would fail for every record, so the consumer stops.
      await record.nack().catch(tellIfUnexpected)
      throw error
    })
    .finally(() => clearInterval(extending))
  const reason = `exit ${exitCode}`
  if (isUnread) {
    // The reader of stdout has exited. Every further record would fail too and end up as a dead letter.
    await record.nack().catch(tellIfUnexpected)
    // The broken pipe may also be one inside the command, so the exit code reports a failure.
    process.exitCode = exitCode
    tell(`stopping, because the output of the command is no longer read (${reason})`)
    throw brokenPipe()
  }
  const delayMs = Math.min(retryMs.first * 2 ** (attempt - 1), retryMs.last)
  const outcome =
    exitCode === 0
      ? await settle(record, record.ack(), 'acknowledged')
      : await settle(record, record.nack({ delayMs }), 'refused')
  if (outcome === 'refused') tell(`${paint('red', `record ${id}`)} failed (${reason}), attempt ${attempt}`)
  if (json) await writeJson({ id, key: key ?? null, attempt, fencingToken, outcome, exitCode, ms })
  return outcome
}

async function settle(record: ReceivedRecord, act: Promise<void>, outcome: Outcome): Promise<Outcome> {
  try {
    await act
    return outcome
  } catch (error) {
    if (!isError(error, 'LeaseLost')) throw error
    tell(`${paint('red', `record ${record.id}`)} may be delivered again: ${error.message}`)
    return 'lost'
  }
}
