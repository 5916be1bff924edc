/** How errors travel over the local API. */

import { z } from 'zod'
import { type ErrorCode, type ErrorData, GrapevineError, isError } from '../../base/errors.ts'
import { type Expected, isExpected, sendErrors, warnOfFailure } from '../../base/tasks.ts'
import { reasonOf } from '../../base/wire/reason.ts'

/** The operating failures on both sides of the local API. See `base/tasks.ts`. */
export const apiErrors: Expected = [...sendErrors, 'SubscriptionInUse', 'ApiFailed']

/** Like `Tasks.reporting`, for code that has no peer in its process. */
export function warning(task: string): (error: unknown) => undefined {
  return (error) => {
    if (!isExpected(error, ['PeerClosed', ...apiErrors])) warnOfFailure(task, error)
  }
}

export interface Failure {
  code: string
  message: string
  data: unknown
}

const failureShape = z.object({ code: z.string(), message: z.string(), data: z.unknown() })

export function badRequest(message: string): GrapevineError<'ApiFailed'> {
  return new GrapevineError('ApiFailed', message, { status: 400 })
}

export function failureOf(error: unknown, status = 500): Failure {
  if (isError(error)) return { code: error.code, message: error.message, data: error.data }
  return { code: 'ApiFailed', message: reasonOf(error), data: { status } }
}

/** Returns the error that the peer reported, or `ApiFailed` if the response has an unknown format. */
export function errorOf(failure: unknown, status: number): GrapevineError {
  return (
    parseFailure(failure) ?? new GrapevineError('ApiFailed', `the local API answered with status ${status}`, { status })
  )
}

export function parseFailure(failure: unknown): GrapevineError | undefined {
  const { data: told } = failureShape.safeParse(failure)
  return told && new GrapevineError(told.code as ErrorCode, told.message, told.data as ErrorData[ErrorCode])
}
