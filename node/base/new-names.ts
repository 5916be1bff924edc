/**
 * Refuses new names with white space at an end, which people cannot tell from their trimmed forms. Only the HTTP API
 * and the command line apply this. Protocols and definitions accept such names, as RabbitMQ does.
 */
import { expecting } from './tasks.ts'
import type { Peer } from './types.ts'
import { invalidArgument } from './validate.ts'

/** Throws `InvalidOption`. */
export function checkNewName(option: string, name: string): void {
  if (name !== name.trim()) throw invalidArgument(option, name, 'a name without white space at its start or end')
}

/** For a call that creates the namespace unless it exists. Rejects with `InvalidOption`. */
export async function checkNewNamespace({ namespaces }: Pick<Peer, 'namespaces'>, name: string): Promise<void> {
  if (name === name.trim()) return
  const existing = await namespaces.get(name).catch(expecting('InvalidOption'))
  if (existing === undefined) checkNewName('namespace', name)
}
