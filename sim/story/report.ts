/** Writes the HTML report of a story. */
import { closeSync, mkdirSync, openSync, writeFileSync } from 'node:fs'
import { dirname } from 'node:path'
import { invalidOption } from '../../node/base/validate.ts'
import { recordingHtml } from '../report/report.ts'
import { messageOf } from './failure.ts'
import type { StoryRun } from './run.ts'

/** Creates the file before the first run, so that a wrong path fails at once, and no earlier report remains. */
export function clearReport(path: string): void {
  try {
    mkdirSync(dirname(path), { recursive: true })
    closeSync(openSync(path, 'w'))
  } catch (error) {
    throw invalidOption('report', `cannot be written: ${messageOf(error)}`)
  }
}

export function writeReport(path: string, { seed, outcome, trace, recording }: StoryRun<unknown>, again: string): void {
  if (recording === undefined) return
  const errors: unknown[] = outcome.status === 'rejected' ? [outcome.reason] : []
  const violations = errors.map((error) => ({
    promise: String(Object(error).name ?? 'Error'),
    at: recording.endMs,
    text: messageOf(error),
  }))
  writeFileSync(path, recordingHtml(recording, { seed, violations, trace, again }))
}
