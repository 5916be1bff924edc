/**
 * A link or a binding reads through a session, subscription or group of its own. Deleting or moving that reader would
 * skip messages while the flow looks healthy, so it changes only with its owner.
 */
import { optionError } from '../../base/errors.ts'
import type { TopicName } from '../../base/types/common.ts'
import { nameOf, namespaceOf } from '../../base/wire/namespace.ts'
import { hasWildcard } from '../../base/wire/topic.ts'
import type { BrokerParts } from '../parts.ts'

export type Reader =
  | { readonly kind: 'session'; readonly namespace: string; readonly name: string }
  /** `source` is the stored name of the topic or log. */
  | { readonly kind: 'subscription' | 'log-group'; readonly source: string; readonly name: string }

/** Rejects with `InvalidOption` if a link or a binding uses the reader. */
export async function requireUnowned(parts: BrokerParts, reader: Reader): Promise<void> {
  if (!/^(link|log|binding)[-/]/.test(reader.name)) return
  await parts.view.lookUp()
  const owner = linkOf(parts, reader) ?? bindingOf(parts, reader)
  if (owner === undefined) return
  const noun = reader.kind === 'log-group' ? 'group' : reader.kind
  throw optionError('name', `the ${noun} ${reader.name} belongs to ${owner}`)
}

function linkOf(parts: BrokerParts, reader: Reader): string | undefined {
  const prefix = reader.kind === 'session' ? 'link/' : 'link-'
  if (!reader.name.startsWith(prefix)) return undefined
  const link = reader.name.slice(prefix.length)
  const namespace = reader.kind === 'session' ? reader.namespace : namespaceOf(reader.source)
  const flows = parts.forwarding().links.sentFlows(link, namespace)
  if (!flows.some((flow) => isReadBy(reader, flow))) return undefined
  return `the link ${link}, which would skip or repeat messages: change the link's flows instead, with \`grapevine link set\` on its hub`
}

function isReadBy(reader: Reader, flow: string): boolean {
  if (reader.kind === 'session') return flow.startsWith('subject:')
  if (reader.kind === 'log-group') return flow === `log:${nameOf(reader.source)}`
  // Deleting a subscription on a pattern also deletes those on the matching topics.
  return hasWildcard(reader.source) ? flow.startsWith('topic:') : flow === `topic:${nameOf(reader.source)}`
}

function bindingOf(parts: BrokerParts, reader: Reader): string | undefined {
  if (reader.kind === 'session') {
    const log = parts.forwarding().subjectLogs.logOf(reader.namespace, reader.name)
    return (
      log && `the bindings of subjects to log ${nameOf(log)}: remove them instead, with \`grapevine subject unbind\``
    )
  }
  const log = reader.kind === 'log-group' ? parts.logs.entries.find(reader.source as TopicName) : undefined
  const binding = log && parts.logs.bindings.list(log).find(({ group }) => group === reader.name)
  if (binding === undefined) return undefined
  return `the binding to ${binding.to} ${nameOf(binding.name)}: remove the binding instead, with \`grapevine log unbind\``
}
