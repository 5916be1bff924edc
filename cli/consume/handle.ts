import { withOverrides } from '../../node/base/overrides.ts'
import { processClock } from '../../node/client/clock.ts'
import { type GroupRecord, isError, type LogGroupRecord } from '../../node/index.ts'
import { Attempt, type WorkRecord } from '../../node/messaging/job/attempt.ts'
import { brokenPipe, newline, paint, tell, tellIfUnexpected, write, writeJson } from '../output.ts'
import { jsonLine, logJsonLine } from '../print/json-line.ts'
import { type ExecResult, exec } from '../process/exec.ts'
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
  let ran: ExecResult | undefined
  let outcome: Outcome = 'lost'
  const failures: unknown[] = []
  const run = async (): Promise<void> => {
    ran = await exec(command, { value, env, stdout: json ? 'stderr' : 'stdout' }).catch((error) => {
      // The command could not start. It would fail for every record, so the consumer stops.
      failures.push(error)
      throw error
    })
    if (ran.exitCode !== 0) throw new Error(`exit ${ran.exitCode}`)
  }
  const report = async (act: Promise<void>, wanted: Outcome): Promise<void> => {
    outcome = await settle(record, act, wanted).catch((error) => {
      failures.push(error)
      return 'lost'
    })
  }
  const reporting = withOverrides<WorkRecord<Uint8Array>>(record, {
    visibilityMs: leaseMs,
    complete: () => report(record.ack(), 'acknowledged'),
    // A consumer that stops has not judged the record, so the record comes again at once.
    nack: (options) =>
      ran === undefined || ran.isUnread
        ? record.nack().catch(tellIfUnexpected)
        : report(record.nack(options), 'refused'),
  })
  await new Attempt(reporting, { handler: run, clock: processClock }).run()
  if (ran === undefined || failures.length > 0) throw failures[0]
  const { exitCode, isUnread, ms } = ran
  if (isUnread) {
    // The reader of stdout has exited. Every further record would fail too and end up as a dead letter.
    // The broken pipe may also be one inside the command, so the exit code reports a failure.
    process.exitCode = exitCode
    tell(`stopping, because the output of the command is no longer read (exit ${exitCode})`)
    throw brokenPipe()
  }
  if (exitCode !== 0 && outcome !== 'lost')
    tell(`${paint('red', `record ${id}`)} failed (exit ${exitCode}), attempt ${attempt}`)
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
