/**
 * The permission that each action needs. Unlisted actions only read metadata, and need none. See
 * docs/operate/security.md.
 */

import type { Headers } from '../../base/types.ts'
import { nameOf, namespaceOf } from '../../base/wire/namespace.ts'
import { Guard } from '../../broker/guard.ts'
import type { Right, User } from '../../broker/permissions.ts'
import type { Rules } from '../../broker/queue-catalog.ts'
import { SqsError } from './error.ts'

const rightsByAction: ReadonlyMap<string, Right> = new Map(
  Object.entries<Right>({
    AddPermission: 'configure',
    CancelMessageMoveTask: 'read',
    ChangeMessageVisibility: 'read',
    ChangeMessageVisibilityBatch: 'read',
    CreateQueue: 'configure',
    DeleteMessage: 'read',
    DeleteMessageBatch: 'read',
    DeleteQueue: 'configure',
    PurgeQueue: 'read',
    ReceiveMessage: 'read',
    RemovePermission: 'configure',
    SendMessage: 'write',
    SendMessageBatch: 'write',
    SetQueueAttributes: 'configure',
    StartMessageMoveTask: 'read',
    TagQueue: 'configure',
    UntagQueue: 'configure',
  }),
)

export interface Caller {
  user: User
  action: string
}

/**
 * Whether the user may access the queue's namespace. Check this for every queue that a request names. A queue name can
 * have a namespace prefix, so a request can name a queue in any namespace.
 */
export function maySee(user: User, queue: string): boolean {
  return user.mayEnter(namespaceOf(queue))
}

export function may(user: User, right: Right, queue: string): boolean {
  return new Guard(user, namespaceOf(queue)).may(right, nameOf(queue))
}

/**
 * Throws `AccessDeniedException` unless the user has the permission `right` on the queue. By default, `right` is the
 * permission that the request's action needs.
 */
export function requireRight({ user, action }: Caller, queue: string, right = rightsByAction.get(action)): void {
  if (right === undefined ? maySee(user, queue) : may(user, right, queue)) return
  throw denied({ user, action }, queue)
}

/** Throws `AccessDeniedException` unless the user may read the subject of a message in the queue. */
export function requireSubject(
  caller: Caller,
  { name, rules }: { name: string; rules: Rules },
  headers: Headers,
): void {
  const guard = new Guard(caller.user, namespaceOf(name))
  if (!guard.mayReadSubjectIn(rules.name ?? nameOf(name), headers)) throw denied(caller, name)
}

/** Throws `AccessDeniedException` unless the user may move the queue's messages to another queue. */
export function requireRedirect(caller: Caller, queue: string, { name = nameOf(queue) }: Rules = {}): void {
  if (!new Guard(caller.user, namespaceOf(queue)).mayRedirect(name)) throw denied(caller, queue)
}

function denied({ user, action }: Caller, queue: string): SqsError {
  const sentence = `User: ${user.name} is not authorized to perform: sqs:${action.toLowerCase()} on resource: ${queue.slice(0, 300)}`
  return new SqsError('AccessDeniedException', sentence)
}
