/** Lists the parts of RabbitMQ definitions that an import skips, with the reason for each. */
import { type Definitions, operatorPolicy } from './definitions.ts'
import { limitsComponent } from './quotas.ts'

/** A part of RabbitMQ's definitions that was not imported. */
export interface Skipped {
  /** The kind of object, such as `user`, `policy` or `queue`. */
  what: string
  name: string
  vhost?: string
  reason: string
}

interface Kind {
  what: string
  /** Returns why the entry is skipped, or undefined if there is nothing to report. */
  reason(entry: Readonly<Record<string, unknown>>): string | undefined
}

const kinds: Readonly<Record<string, Kind>> = {
  parameters: {
    what: 'parameter',
    reason: (entry) =>
      entry.component === limitsComponent || operatorPolicy.safeParse(entry).success
        ? undefined
        : 'it configures a plugin, and plugins are not supported',
  },
  global_parameters: { what: 'global parameter', reason: () => undefined },
  vhosts: { what: 'vhost', reason: () => undefined },
}

export function skippedIn({ others }: Definitions): Skipped[] {
  return others.flatMap(({ list, entry }) => {
    const { what, reason } = kinds[list] ?? { what: list, reason: () => 'it is not supported' }
    const why = reason(entry)
    const { name, user, vhost } = entry
    if (why === undefined) return []
    return [{ what, name: String(name ?? user ?? ''), ...(typeof vhost === 'string' && { vhost }), reason: why }]
  })
}
