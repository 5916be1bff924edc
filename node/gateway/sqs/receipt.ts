/** Receipt handles. A handle contains the queue name, a receipt that is valid on every peer, and the receive time. */
import { SqsError } from './error.ts'

const receiptPattern = /^[0-9a-f]{32}(\/\d{1,15}){3}$/

export interface Handle {
  receipt: string
  /** The receive time in ms. Undefined if the handle has none. */
  receivedAt: number | undefined
}

export function handleOf(queue: string, receipt: string, receivedAt: number): string {
  return `${queue}:${receipt}@${Math.floor(receivedAt)}`
}

/** Parses a handle. Throws `ReceiptHandleIsInvalid` if the handle is malformed or belongs to another queue. */
export function openHandle(queue: string, handle: string): Handle {
  const prefix = `${queue}:`
  const [receipt = '', time] = handle.startsWith(prefix) ? handle.slice(prefix.length).split('@') : []
  if (receiptPattern.test(receipt)) return { receipt, receivedAt: time === undefined ? undefined : Number(time) }
  const shown = handle.slice(0, 200)
  const sentence = `The input receipt handle "${shown}" is not a valid receipt handle.`
  throw new SqsError('ReceiptHandleIsInvalid', sentence)
}
