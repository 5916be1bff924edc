/** Implements the SQS actions `StartMessageMoveTask`, `ListMessageMoveTasks` and `CancelMessageMoveTask`. */

import { expecting } from '../../base/tasks.ts'
import type { Call } from './call.ts'
import { isNoQueue, SqsError } from './error.ts'
import { integerIn, neededText, textIn } from './input.ts'
import { arnOf, queueInArn } from './name.ts'
import type { SqsQueue } from './queues.ts'
import { requireRedirect, requireRight } from './rights.ts'
import type { MoveTask } from './tasks.ts'

const rate = { min: 1, max: 500, reason: 'Must be between 1 and 500, if provided.' }
const results = { min: 1, max: 10, reason: 'Must be between 1 and 10, if provided.' }

export async function startMessageMoveTask(call: Call): Promise<object> {
  const { input, queues, tasks } = call
  neededText(input, 'SourceArn')
  const source = await queueAt(call, 'SourceArn')
  requireRedirect(call, source.name, source.rules)
  if (queues.sourcesOf(source.name).length === 0)
    throw new SqsError('InvalidParameterValueException', 'Source queue must be configured as a Dead Letter Queue.')
  const perSecond = integerIn(input, 'MaxNumberOfMessagesPerSecond', rate)
  const destination = textIn(input, 'DestinationArn') ? (await queueAt(call, 'DestinationArn')).name : undefined
  for (const target of destination === undefined ? queues.sourcesOf(source.name) : [destination])
    requireRight(call, target, 'write')
  const user = call.user.isUnrestricted ? undefined : call.user.name
  return { TaskHandle: handleOf(await tasks.start(source, { destination, perSecond, user })) }
}

export async function listMessageMoveTasks(call: Call): Promise<object> {
  neededText(call.input, 'SourceArn')
  const { name } = await queueAt(call, 'SourceArn')
  const max = integerIn(call.input, 'MaxResults', results) ?? 1
  return {
    Results: call.tasks
      .of(name)
      .slice(0, max)
      .map((task) => resultOf(task, call)),
  }
}

export async function cancelMessageMoveTask(call: Call): Promise<object> {
  const { queues, tasks } = call
  const { source, id } = openHandle(call)
  requireRight(call, source)
  await queues.get(source).catch(() => {
    throw noResource('SourceArn')
  })
  const task = tasks.of(source).find((each) => each.id === id)
  if (task === undefined) throw new SqsError('ResourceNotFoundException', 'Task does not exist.')
  if (task.status !== 'RUNNING') throw new SqsError('UnsupportedOperation', 'Only a running task can be cancelled.')
  await queues.moves.cancel(task)
  return { ApproximateNumberOfMessagesMoved: task.moved }
}

async function queueAt(call: Call, parameter: 'SourceArn' | 'DestinationArn'): Promise<SqsQueue> {
  const name = queueInArn(call.user, call.input[parameter])
  requireRight(call, name, parameter === 'DestinationArn' ? 'write' : undefined)
  const queue = await call.queues.get(name).catch(expecting(isNoQueue))
  if (queue !== undefined) return queue
  throw noResource(parameter)
}

function noResource(parameter: string): SqsError {
  const sentence = `The resource that you specified for the ${parameter} parameter doesn't exist.`
  return new SqsError('ResourceNotFoundException', sentence)
}

function resultOf(task: MoveTask, { place }: Call): object {
  const { destination, failure, perSecond, status } = task
  return {
    ...(status === 'RUNNING' && { TaskHandle: handleOf(task) }),
    Status: status,
    SourceArn: arnOf(task.source, place),
    ...(destination !== undefined && { DestinationArn: arnOf(destination, place) }),
    ...(perSecond !== undefined && { MaxNumberOfMessagesPerSecond: perSecond }),
    ApproximateNumberOfMessagesMoved: task.moved,
    ApproximateNumberOfMessagesToMove: task.total,
    ...(failure !== undefined && { FailureReason: failure }),
    StartedTimestamp: task.startedMs,
  }
}

function handleOf({ source, id }: MoveTask): string {
  return Buffer.from(`${source}/${id}`).toString('base64url')
}

/** Parses a task handle. Also accepts the format of Amazon's handles, which is a JSON object. */
function openHandle({ input, user }: Call): { source: string; id: string } {
  const text = Buffer.from(neededText(input, 'TaskHandle'), 'base64url').toString()
  const [, taskId, arn] = /^\{"taskId":"([^"]*)","sourceArn":"([^"]*)"\}$/.exec(text) ?? []
  const [source = '', id] = taskId === undefined ? text.split('/') : [queueInArn(user, arn), taskId]
  if (id === undefined)
    throw new SqsError('InvalidParameterValueException', 'Value for parameter TaskHandle is invalid.')
  return { source, id }
}
