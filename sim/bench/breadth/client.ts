/** The contract between the trials and the client of each interface. */

/** A responder stores nothing, and has only the feature `request`. */
export type Kind = 'queue' | 'topic' | 'subject' | 'log' | 'responder'
export type StoredKind = Exclude<Kind, 'responder'>

export interface Target {
  /** `grapevine`, or the name of a rival. */
  system: string
  port: number
  /** Holds the server's data. */
  folder: string
  /** The main files of the checkout that is measured. */
  files: { library: string; command: string }
}

/** Resolves when the server has confirmed the message. */
export type Send = (body: string) => Promise<unknown>
export type Stop = () => unknown

export interface Inbox {
  /** The number of messages that the consumer will get. Infinity if that is not known. */
  count: number
  /** `acked` is the confirmation of the acknowledgement, if the client library reports one. */
  take(body: string, acked?: Promise<unknown>): void
  fail(error: unknown): void
}

/** One kind of object, through one interface. */
export interface Lane {
  /** Creates the object, and a durable subscriber if messages would not wait without one. */
  declare(name: string): Promise<unknown>
  /** Replaces a slow `declare` where the declaration is not timed. */
  prepare?(name: string): Promise<unknown>
  /** `bytesMax` is the size of the largest message, which limits a batch. */
  sender(name: string, bytesMax: number): Send
  /** Receives from the oldest message on, and acknowledges each message. */
  consume(name: string, inbox: Inbox): Promise<Stop>
  /** Set if each request to an object starts a process. Concurrent messages then all go to one object. */
  burst?: { messages: number; bytes: number }
}

export interface Echo {
  /** Resolves with the reply. */
  request(body: string): Promise<string>
  stop: Stop
}

/** Starts a responder that returns each request's body. */
export type Respond = (name: string) => Promise<Echo>

/** A client lasts until its process ends. */
export type Client = Partial<Record<StoredKind, Lane>> & { responder?: Respond }

/** The maximum number of unacknowledged messages of a consumer. */
export const prefetch = 100
