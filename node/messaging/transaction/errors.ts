/** The errors with which a transaction ends. */
import { GrapevineError, isError } from '../../base/errors.ts'

export function aborted(id: string, reason: string, cause?: unknown): GrapevineError<'TransactionAborted'> {
  const message = `transaction ${id} was not committed: ${reason}. Run the transaction again`
  return new GrapevineError('TransactionAborted', message, { id }, cause)
}

export function fenced(id: string): GrapevineError<'ProducerFenced'> {
  const message = `transaction ${id} was not committed, because a newer producer has the same id. Stop this producer, or give each producer its own id`
  return new GrapevineError('ProducerFenced', message, { id })
}

export function commitUnknown(id: string, reason: string, cause?: unknown): GrapevineError<'CommitUnknown'> {
  const message = `transaction ${id} may or may not be committed: ${reason}. Before you repeat it, run an empty transaction with the same id, which settles the outcome, and then look for the records in a log`
  return new GrapevineError('CommitUnknown', message, { id }, cause)
}

/** Whether the error means that the cluster or the client's peer is unavailable, so that a retry may succeed. */
export function isTemporary(error: unknown): error is GrapevineError {
  if (isError(error, 'ApiFailed')) return error.data.status === 0 || error.data.status === 503
  return isError(error) && ['NoMajority', 'ConfirmTimeout', 'ReadTimeout', 'PeerClosed'].includes(error.code)
}
