/** The public types of `defineQueue()`. See docs/concepts/jobs.md, "Types". */
import type { AddressedMessage } from './commit.ts'
import type { Handler, JobHandle, Worker, WorkOptions } from './job.ts'
import type { Peer } from './peer.ts'
import type { Queue, QueueOptions } from './queue.ts'
import type { RequestInfo, RequestOptions, Responder, RespondOptions } from './topic.ts'

/** A validator that implements Standard Schema, such as a schema of zod, valibot or arktype. */
export interface Validator<In = unknown, Out = In> {
  readonly '~standard': {
    readonly validate: (value: unknown) => Validated<Out> | Promise<Validated<Out>>
    readonly types?: { readonly input: In; readonly output: Out } | undefined
  }
}

/** What a `Validator` answers. */
export type Validated<Out> =
  | { readonly value: Out; readonly issues?: undefined }
  | {
      readonly issues: readonly {
        readonly message: string
        readonly path?: readonly (PropertyKey | { readonly key: PropertyKey })[] | undefined
      }[]
    }

/** The settings of a queue, and the validators of its values and results, which must be synchronous. */
export interface QueueDefinition<In, Out, R, ROut> extends Omit<QueueOptions, 'codec'> {
  value?: Validator<In, Out> | undefined
  result?: Validator<R, ROut> | undefined
}

/** A queue whose `send`, `work` and `job` apply the validators. Its other methods see the values as they are stored. */
export interface TypedQueue<In, Out, R, ROut> extends Omit<Queue<In>, 'work' | 'job'> {
  /** A value or a result that is not valid makes the message a dead letter at once. */
  work(handler: Handler<Out, R>, options?: WorkOptions): Worker
  job(id: string): JobHandle<ROut>
}

/**
 * A queue's name, settings and types. A sender gives `In`, and a handler gets `Out`. A handler returns `R`, and a
 * reader gets `ROut`. A value that is not valid fails with `InvalidOption`.
 */
export interface DeclaredQueue<In, Out = In, R = unknown, ROut = R> {
  readonly name: string
  on(peer: Pick<Peer, 'queue'>): TypedQueue<In, Out, R, ROut>
  /** Returns a message for `peer.commit()`, for `children`, or for `peer.schedules.add()`. */
  message(
    value: In,
    options?: Omit<AddressedMessage, 'queue' | 'exchange' | 'route' | 'subject' | 'value' | 'codec'>,
  ): AddressedMessage
  /** These two use the name and the types for a request, which no queue stores. */
  request(peer: Pick<Peer, 'request'>, value: In, options?: Omit<RequestOptions, 'codec'>): Promise<ROut>
  respond(
    peer: Pick<Peer, 'topic'>,
    handler: (value: Out, request: RequestInfo) => R | Promise<R>,
    options?: RespondOptions,
  ): Responder
}
