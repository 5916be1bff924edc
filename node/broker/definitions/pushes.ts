/** The definitions of pushes. */
import { z } from 'zod'
import { limits } from '../../base/limits.ts'
import { namespaceOf } from '../../base/wire/namespace.ts'
import { storedPush, streamError } from '../../messaging/push/settings.ts'
import { type DefinitionParts, inNamespace, type Kind, kindOf, requireDefined, storedOf, text } from './kind.ts'

const push = z.strictObject({
  ...inNamespace,
  queue: text,
  ...storedPush.omit({ replaced: true }).shape,
  secret: storedPush.shape.secret.optional(),
})

export function pushKinds({ pushes, queues }: DefinitionParts): Record<string, Kind> {
  return {
    pushes: kindOf(push, {
      id: ['namespace', 'queue'],
      defaults: { concurrency: limits.pushConcurrency, timeoutMs: limits.pushTimeoutMs },
      list: () =>
        pushes.all().map(([stored, { replaced: _, ...settings }]) => ({
          namespace: namespaceOf(stored),
          queue: queues.rules.catalog.nameOf(stored),
          ...settings,
        })),
      check({ namespace, queue }, current, lookup) {
        if (requireDefined(lookup, 'queues', { namespace, name: queue }, 'queue').isStream) throw streamError(queue)
        if (current === undefined) pushes.requireRoom()
      },
      put: ({ namespace, queue, ...settings }) => pushes.set(storedOf(namespace, queue), settings),
    }),
  }
}
