/** The definitions of pushes. */
import { z } from 'zod'
import { limits } from '../../base/limits.ts'
import { namespaceOf } from '../../base/wire/namespace.ts'
import { storedPush } from '../../messaging/push/settings.ts'
import { type DefinitionParts, inNamespace, type Kind, kindOf, requireDefined, storedOf, text } from './kind.ts'

const push = z.strictObject({
  ...inNamespace,
  queue: text,
  ...storedPush.shape,
  secret: storedPush.shape.secret.optional(),
})

export function pushKinds({ pushes, queues }: DefinitionParts): Record<string, Kind> {
  return {
    pushes: kindOf(push, {
      id: ['namespace', 'queue'],
      defaults: { concurrency: limits.pushConcurrency, timeoutMs: limits.pushTimeoutMs },
      list: () =>
        pushes.all().map(([stored, settings]) => ({
          namespace: namespaceOf(stored),
          queue: queues.rules.catalog.nameOf(stored),
          ...settings,
        })),
      check({ namespace, queue }, current, lookup) {
        requireDefined(lookup, 'queues', { namespace, name: queue }, 'queue')
        if (current === undefined) pushes.requireRoom()
      },
      put: ({ namespace, queue, ...settings }) => pushes.set(storedOf(namespace, queue), settings),
    }),
  }
}
