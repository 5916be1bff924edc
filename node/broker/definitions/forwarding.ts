/** The definitions of links, without their invites and keys, and of the bindings from subjects to logs. */
import { z } from 'zod'
import { parseSelector } from '../../base/message/selector/selector.ts'
import { nameOf, namespaceOf } from '../../base/wire/namespace.ts'
import { isSubjectFilter } from '../../base/wire/subject.ts'
import { type DefinitionParts, inNamespace, type Kind, kindOf, readableOf, requireDefined, text } from './kind.ts'

const subjectLogBinding = z.strictObject({
  ...inNamespace,
  filter: text.refine(isSubjectFilter, 'it is not a filter of subjects'),
  log: text,
  selector: text.optional(),
})
const flows = z.array(text).readonly().optional()
const link = z.strictObject({ ...inNamespace, name: text, in: flows, out: flows, bytesPerSecond: z.number().nullish() })

export function forwardingKinds(parts: DefinitionParts): Record<string, Kind> {
  const { subjectLogs, links } = parts.forwarding()
  return {
    subjectLogBindings: kindOf(subjectLogBinding, {
      id: ['namespace', 'filter', 'log', 'selector'],
      list: () =>
        subjectLogs.list().map(({ log, filter, where }) => ({
          namespace: namespaceOf(log),
          filter,
          log: nameOf(log),
          selector: where,
        })),
      check({ namespace, log, selector }, _, lookup) {
        requireDefined(lookup, 'logs', { namespace, name: log }, 'log')
        if (selector !== undefined) parseSelector(selector)
      },
      put: ({ namespace, log, filter, selector }) =>
        subjectLogs.change('bind', { log: readableOf(namespace, log, 'log'), filter, where: selector }),
    }),
    links: kindOf(link, {
      id: ['name'],
      defaults: { in: [], out: [] },
      fixed: () => ['namespace'],
      list: () => links.settings().map((each) => link.parse(each)),
      check: ({ name, ...settings }) => void links.check(name, settings),
      put: ({ name, ...settings }) => links.configure(name, settings),
    }),
  }
}
