/** Turns any thrown value into text for another peer or a user. An application's handler may throw anything. */
import { inspect } from 'node:util'

/** The maximum length of a reason. It is limited because reasons are sent in record headers. */
const reasonMax = 1_000

/** Describes `error`. Never throws, even if reading the properties of `error` throws. */
export function reasonOf(error: unknown): string {
  if ((error ?? '') === '') return none
  for (const read of [messageOf, codeOf, ownTextOf, shown]) {
    try {
      const text = read(error)
      // Truncation may split a surrogate pair, and a lone surrogate cannot be encoded as UTF-8.
      if (text) return text.slice(0, reasonMax).toWellFormed()
    } catch {
      // A getter, `toString` or revoked proxy threw. Try the next reader.
    }
  }
  return none
}

const none = 'it failed without saying why'

type Reader = (error: unknown) => string | undefined

const messageOf: Reader = (error) => {
  if (typeof error === 'string') return error
  const message = (error as { message?: unknown }).message
  if (typeof message === 'string') return message
  return message ? shown(message) : undefined
}

/** When a connection fails on several addresses, Node's error has a code but no message. */
const codeOf: Reader = (error) => {
  const { code } = error as { code?: unknown }
  return typeof code === 'string' ? code : undefined
}

const ownTextOf: Reader = (error) => {
  const text = String(error)
  return text.startsWith('[object ') ? undefined : text
}

function shown(value: unknown): string {
  return inspect(value, { depth: 2, breakLength: Number.POSITIVE_INFINITY, maxStringLength: reasonMax })
}
