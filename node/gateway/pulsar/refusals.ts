/** How a producer's client learns that an entry is refused. Pulsar's clients handle the same error differently. */

import { isError } from '../../base/errors.ts'
import { BlockRefused } from '../../broker/logs.ts'
import { PulsarError, pulsarErrorOf } from './errors.ts'

export type Library = 'java' | 'cpp' | 'go' | 'other'

/** The Python and Node.js clients are built on the C++ client. */
export function libraryOf(software = ''): Library {
  if (software.startsWith('Pulsar-Java')) return 'java'
  if (software.startsWith('Pulsar-CPP')) return 'cpp'
  return /^Pulsar[ -]Go/.test(software) ? 'go' : 'other'
}

/**
 * Returns the error after which the client fails only this entry. Returns undefined if the client must send the entry
 * again, together with all later entries.
 */
export function refusalOf(error: unknown, library: Library, isInTransaction: boolean): PulsarError | undefined {
  // The Go client recognises a terminated topic only when it creates its producer again.
  if (isError(error, 'LogTerminated')) return library === 'go' ? undefined : pulsarErrorOf(error)
  const { code, message } = pulsarErrorOf(error)
  if (code === 'ChecksumError') return new PulsarError(code, message)
  const isRefused = error instanceof BlockRefused && error.refusal !== 'out-of-order'
  const hasEnded = isInTransaction && (isRefused || code === 'InvalidTxnStatus' || code === 'TransactionNotFound')
  const isInvalid = error instanceof PulsarError && (code === 'NotAllowedError' || code === 'IncompatibleSchema')
  // The Go client cannot fail one entry: after an error, it ignores all receipts. Its send timeout ends the retries.
  if ((!hasEnded && !isInvalid) || library === 'go') return undefined
  if (hasEnded) return new PulsarError('NotAllowedError', 'the transaction has ended or timed out')
  // After any other error, the C++ client closes its connection and sends the entry again, for ever.
  return new PulsarError(library === 'cpp' ? 'ChecksumError' : 'NotAllowedError', message)
}
