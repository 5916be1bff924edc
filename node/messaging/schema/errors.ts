/** Builds the errors of this module. */
import { type ErrorData, GrapevineError } from '../../base/errors.ts'

export function invalidSchema(reason: string, cause?: unknown): GrapevineError<'InvalidSchema'> {
  const short = reason.slice(0, 500)
  return new GrapevineError('InvalidSchema', `the schema is not valid: ${short}`, { reason: short }, cause)
}

export function incompatible(subject: string, reasons: string[]): GrapevineError<'IncompatibleSchema'> {
  const sentence = `the schema is not compatible with subject ${subject}: ${reasons.join('; ')}`
  return new GrapevineError('IncompatibleSchema', sentence, { subject, reasons })
}

export function noSubject(subject: string): GrapevineError<'NoSchema'> {
  const sentence = `there is no subject ${subject}: \`grapevine schema list\` shows the subjects`
  return new GrapevineError('NoSchema', sentence, { subject, missing: 'subject' })
}

export function noVersion(subject: string, version: number): GrapevineError<'NoSchema'> {
  return new GrapevineError('NoSchema', `subject ${subject} has no version ${version}`, { subject, missing: 'version' })
}

export function noId(id: number): GrapevineError<'NoSchema'> {
  return new GrapevineError('NoSchema', `there is no schema with the id ${id}`, { subject: '', missing: 'schema' })
}

export function referenced(
  subject: string,
  version: number | undefined,
  referrer: string,
): GrapevineError<'SchemaRefused'> {
  const sentence = `${referrer} refers to ${subject}: delete that version first`
  return new GrapevineError('SchemaRefused', sentence, { subject, reason: 'referenced', version })
}

export function refused(
  subject: string,
  reason: ErrorData['SchemaRefused']['reason'],
  sentence: string,
): GrapevineError<'SchemaRefused'> {
  return new GrapevineError('SchemaRefused', sentence, { subject, reason })
}
