/** Implements `defineQueue()` on the public interfaces, so that it works with every kind of peer. */
import { optionError } from '../../base/errors.ts'
import { FinalError } from '../../base/job-errors.ts'
import { withOverrides } from '../../base/overrides.ts'
import type { DeclaredQueue, QueueDefinition, TypedQueue, Validator } from '../../base/types/declared.ts'
import type { Handler, Job, JobHandle } from '../../base/types/job.ts'
import type { Queue } from '../../base/types/queue.ts'
import { reasonOf } from '../../base/wire/reason.ts'

type Check = (value: unknown) => unknown

const anything: Check = (value) => value

/**
 * Declares a queue once, for senders, workers, schedules, commits and requests. Give the types as validators, or as in
 * `defineQueue<Order, string>('orders')`. Throws `InvalidOption`.
 */
export function defineQueue<In = unknown, R = unknown, Out = In, ROut = R>(
  name: string,
  definition: QueueDefinition<In, Out, R, ROut> = {},
): DeclaredQueue<In, Out, R, ROut> {
  const { value: valueValidator, result: resultValidator, ...settings } = definition
  const checkValue = checkOf(name, 'value', valueValidator)
  const checkResult = checkOf(name, 'result', resultValidator)
  return {
    name,
    on: (peer) => typed(peer.queue(name, settings), checkValue, checkResult) as TypedQueue<In, Out, R, ROut>,
    message: (value, options) => ({ ...options, queue: name, value: unchanged(checkValue, value) }),
    request: async (peer, value, options) =>
      checkResult(await peer.request(name, unchanged(checkValue, value), options)) as ROut,
    respond: (peer, handler, options) =>
      peer
        .topic(name)
        .respond(
          async (value, request) => unchanged(checkResult, await handler(checkValue(value) as Out, request)),
          options,
        ),
  }
}

function typed(queue: Queue<unknown>, checkValue: Check, checkResult: Check): Queue<unknown> {
  const checking = (handler: Handler<unknown>): Handler<unknown> => {
    if (typeof handler !== 'function') throw optionError('handler', 'handler takes a function')
    return async (job) => {
      const result = await handler(withOverrides<Job<unknown>>(job, { value: final(checkValue, job.value) }))
      return final((given) => unchanged(checkResult, given), result)
    }
  }
  const jobOf = (job: JobHandle): JobHandle =>
    withOverrides(job, {
      result: async (options) => checkResult(await job.result(options)),
      status: async () => {
        const status = await job.status()
        return status?.result === undefined ? status : { ...status, result: checkResult(status.result) }
      },
    })
  return withOverrides(queue, {
    send: async (value, options) => queue.send(unchanged(checkValue, value), options),
    work: (handler, options) => queue.work(checking(handler), options),
    job: (id) => jobOf(queue.job(id)),
  })
}

/** A validator may transform its input, and the receiver applies it again, so the input is what gets stored. */
function unchanged(check: Check, value: unknown): unknown {
  if (check !== anything) check(asReceived(value))
  return value
}

/** A value such as a `Date` arrives as something else. */
function asReceived(value: unknown): unknown {
  return JSON.parse(JSON.stringify({ value })).value
}

function final(check: Check, value: unknown): unknown {
  try {
    return check(value)
  } catch (error) {
    throw new FinalError(reasonOf(error), { cause: error })
  }
}

function checkOf(queue: string, option: 'value' | 'result', validator: Validator<unknown, unknown> | undefined): Check {
  if (validator === undefined) return anything
  if (typeof validator?.['~standard']?.validate !== 'function')
    throw optionError(option, `${option} takes a validator that implements Standard Schema`)
  return (value) => {
    const answer = validator['~standard'].validate(value)
    // Waiting for a validator would change the order of the sends.
    if (answer instanceof Promise) throw optionError(option, `${option} takes only a synchronous validator`)
    if (answer.issues === undefined) return answer.value
    const problems = answer.issues.slice(0, 3).map(({ message, path = [] }) => {
      const place = path.map((part) => String(typeof part === 'object' ? part.key : part)).join('.')
      return place === '' ? message : `${place}: ${message}`
    })
    throw optionError(option, `the ${option} for ${queue} is not valid (${problems.join('; ')})`)
  }
}
