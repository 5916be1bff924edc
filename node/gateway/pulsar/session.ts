/** What the producers, consumers and request handlers of one client share. */
import { optionError } from '../../base/errors.ts'
import { limits } from '../../base/limits.ts'
import type { Message } from '../../base/wire/pulsar-fields.ts'
import type { Broker } from '../contract.ts'
import type { ClientConnection } from '../kit/connection.ts'
import type { schemaFields } from './commands.ts'
import { type ErrorCode, errorCodes, pulsarErrorOf, pulsarErrors } from './errors.ts'
import type { Command, CommandName, Entry } from './frames.ts'
import type { PulsarSchema } from './schemas.ts'
import type { Topics } from './topics.ts'
import type { Transactions } from './transactions.ts'

export interface Session {
  readonly broker: Broker
  readonly client: ClientConnection
  readonly topics: Topics
  readonly transactions: Transactions
  readonly user: string
  readonly isAdministrator: boolean
  readonly messageBytesMax: number
  /** The client's library and address, for the stats of its topics. */
  readonly about: Readonly<Record<string, string>>
  send<N extends CommandName>(name: N, command: Command<N>, entry?: Entry): void
}

/** Throws `InvalidOption`. */
export function messageBytesMaxOf(given: number = limits.pulsarMessageBytesMax): number {
  const [min, max] = [limits.pulsarMessageBytesMin, limits.pulsarMessageBytesMax]
  if (Number.isInteger(given) && given >= min && given <= max) return given
  throw optionError('maxMessageBytes', `the largest message of Pulsar's clients must be from ${min} to ${max} bytes`)
}

/** Returns a handler for `catch` on work whose failure the client need not hear of. */
export function reporting({ client }: Pick<Session, 'client'>, task: string): (error: unknown) => undefined {
  return client.clock.tasks.reporting(task, pulsarErrors)
}

/** The fields with which most responses report an error. */
export function failureOf(
  error: unknown,
  replacements: Partial<Record<ErrorCode, ErrorCode>> = {},
): { error: number; message: string } {
  const { code, message } = pulsarErrorOf(error)
  return { error: errorCodes.indexOf(replacements[code] ?? code), message }
}

/** The type with which a consumer accepts any schema. */
const autoConsume = 21

export function schemaIn(given: Message<typeof schemaFields> | undefined): PulsarSchema | undefined {
  if (given === undefined || given.type === autoConsume) return undefined
  return { ...given, properties: propertiesIn(given.properties) ?? {} }
}

export function propertiesIn(
  pairs: readonly { key: string; value: string }[] | undefined,
): Record<string, string> | undefined {
  return pairs && Object.fromEntries(pairs.map(({ key, value }) => [key, value]))
}

/** A topic without a schema has an empty version. */
export function versionBytesOf(version: number | undefined): Buffer {
  const bytes = Buffer.alloc(version === undefined ? 0 : 8)
  if (version !== undefined) bytes.writeBigInt64BE(BigInt(version))
  return bytes
}

export function versionIn(bytes: Buffer | undefined): number | undefined {
  return bytes?.length === 8 ? Number(bytes.readBigInt64BE()) : undefined
}
