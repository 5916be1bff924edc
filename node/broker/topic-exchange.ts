/**
 * Connects the exchange `amq.topic` with the subjects of its namespace, as RabbitMQ's MQTT plugin does. The subject
 * `a/b` is the routing key `a.b`. A publisher's own peer stores both copies before it confirms the message.
 */
import type { TopicName } from '../base/types.ts'
import { storedNameOf } from '../base/wire/namespace.ts'
import { isSubjectFilter, isSubjectName } from '../base/wire/subject.ts'
import { type Guard, sharePrefix } from './guard.ts'
import type { Parameters } from './parameters.ts'
import type { User } from './permissions.ts'

export const topicExchange = 'amq.topic'
/** The vhost parameter that makes every peer copy the exchange's messages to subjects. */
const feedsSubjects = 'feeds_subjects'

/** Converts a subject or a filter. */
export function routeOfSubject(name: string): string {
  return name.replaceAll('/', '.').replaceAll('+', '*')
}

/** Returns the filter for the subjects of a filter's routing keys, or undefined if that is the filter itself. */
export function filterOfRoute(filter: string): string | undefined {
  const levels = filter.split(/[./]/).map((level) => (level === '*' ? '+' : level))
  const routed = levels.join('/')
  return routed !== filter && isSubjectFilter(routed) ? routed : undefined
}

/** Returns the subjects that also get a message, which has passed these exchanges. */
export function subjectsFedBy(
  parameters: Parameters,
  namespace: string,
  passed: ReadonlySet<string>,
  routes: readonly string[],
): string[] {
  if (!passed.has(storedNameOf(namespace, topicExchange) as TopicName)) return []
  if (parameters.get('vhost', namespace, feedsSubjects) !== true) return []
  return routes.map((route) => route.replaceAll('.', '/')).filter(isSubjectName)
}

/** Rejects with `RegistryFull`. */
export async function feedSubjects(parameters: Parameters, namespace: string): Promise<void> {
  if (parameters.get('vhost', namespace, feedsSubjects) !== true)
    await parameters.set('vhost', [namespace, feedsSubjects], true)
}

/**
 * Whether the user's limits on routing keys allow a subject or a filter. They apply on every listener, because a
 * subject can carry the messages of the exchange.
 */
export function mayRouteSubject(
  parameters: Parameters,
  { user, namespace }: Pick<Guard, 'user' | 'namespace'>,
  right: 'write' | 'read',
  name: string,
): boolean {
  if (user.mayRoute?.(right, namespace, name, routeOfSubject(name)) === false) return false
  if (user.isUnrestricted || parameters.get('vhost', namespace, feedsSubjects) !== true) return true
  return !parameters.excludesRoute(right, [user, namespace, topicExchange], routeOfSubject(name))
}

/** Gives a user, for each subject, the rights that the user has for its routing key in the exchange. */
export function withExchangeRights(user: User, parameters: Parameters): User {
  if (user.isUnrestricted) return user
  return {
    name: user.name,
    get namespaces() {
      return user.namespaces
    },
    mayEnter: (namespace) => user.mayEnter(namespace),
    // No pattern of names describes these rights, so no other user's session counts as equally permitted.
    readPattern: () => `${topicExchange} of ${user.name}`,
    may(right, namespace, name) {
      if (name === topicExchange || name.startsWith(sharePrefix)) return user.may(right, namespace, name)
      if (right === 'configure' || !user.may(right, namespace, topicExchange)) return false
      return parameters.mayRoute(right, [user, namespace, topicExchange], routeOfSubject(name))
    },
  }
}
