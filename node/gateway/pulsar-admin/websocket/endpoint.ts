/** What the producer, the consumer and the reader behind a WebSocket have in common. */
import type { Command, CommandName, Entry } from '../../pulsar/frames.ts'
import { withPartition } from '../../pulsar/names.ts'
import { socketParameters } from '../../pulsar/options.ts'
import type { Session } from '../../pulsar/session.ts'
import { type Parsed, parseQuery } from '../call.ts'

/** One client's WebSocket, as its endpoint sees it. */
export interface Line {
  readonly session: Omit<Session, 'send'>
  /** The complete name of the topic. */
  readonly topic: string
  readonly query: URLSearchParams
  reply(message: object): void
  /** Closes the WebSocket because of an error. */
  fail(error: unknown): void
}

export interface Endpoint {
  /** The WebSocket is accepted when this resolves. */
  open(): Promise<void>
  /** Called once the client has its handshake, and whenever the connection can take more output. */
  onRoom(): void
  onText(text: string): void
  /** Called every few seconds, to take up partitions that were added to the topic. */
  renew(): void
  /** Never rejects. */
  close(): Promise<void>
}

type Handlers = { readonly [N in CommandName]?: (command: Command<N>, entry?: Entry) => void }

/** Returns a session that passes its commands to `handlers` instead of a client. */
export function sessionFor({ session }: Line, handlers: Handlers): Session {
  return { ...session, send: (name, command, entry) => handlers[name]?.(command, entry) }
}

/** Returns the names of a topic's partitions, or the topic's own name if it has none. */
export async function partitionNamesOf({ session }: Line, topic: string, mayCreate = true): Promise<string[]> {
  const length = await session.topics.partitionsOf(topic, { mayCreate })
  return length === 0 ? [topic] : Array.from({ length }, (_, at) => withPartition(topic, at))
}

export function parametersIn({ query, session }: Line): Parsed<typeof socketParameters.rows> {
  return parseQuery(socketParameters, query, session.broker, 400)
}
