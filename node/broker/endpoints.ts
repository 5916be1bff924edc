/**
 * Lets the peers that serve a protocol find each other, so that they can name each other to clients. Each peer writes
 * the registry entry `endpoint/PROTOCOL/PEER`. The entry names the peer's run, so it stops counting when the peer
 * restarts.
 */
import { z } from 'zod'
import type { PeerId } from '../base/types.ts'
import type { Entry } from '../cluster/registry/entry.ts'
import { type EntryKind, invalidValue, parseValue } from '../cluster/registry/kind.ts'
import type { Registry, RegistrySync } from '../cluster/registry/registry.ts'
import type { Presence } from '../network/presence/presence.ts'

const prefix = 'endpoint/'
const stored = z.object({
  address: z.string().regex(/^(\[[\da-fA-F:.]+\]|[\w.-]+):\d{1,5}$/),
  run: z.number().optional(),
})

export const endpointKind: EntryKind = {
  needsNoMajority: true,
  prefix,
  isRemoval: (value) => value === '',
  isTemporary: () => true,
  problemOf: (_, value) => (value === '' || parseValue(stored, value) !== undefined ? undefined : invalidValue),
}

export interface Endpoint {
  readonly peer: PeerId
  readonly address: string
  /** False if the peer seems to be down, or has restarted and has not announced the address again. */
  readonly isRunning: boolean
  /** Whether another peer hears it. In a partial network partition, this peer may not. */
  readonly isHeardOf?: boolean
}

export interface EndpointsOptions extends Pick<RegistrySync, 'tell'> {
  readonly me: PeerId
  readonly registry: Registry
  readonly presence: Presence
  /** Whether the peer seems to be running. */
  isRunning(peer: PeerId): boolean
  isHeardOf(peer: PeerId): boolean
}

export class Endpoints {
  readonly me: PeerId
  readonly #options: EndpointsOptions

  constructor(options: EndpointsOptions) {
    this.me = options.me
    this.#options = options
  }

  /** `address` is `HOST:PORT`. */
  announce(protocol: string, address: string): Promise<void> {
    return this.#put(protocol, JSON.stringify({ address, run: this.#options.presence.self().run }))
  }

  withdraw(protocol: string): Promise<void> {
    return this.#put(protocol, '')
  }

  zoneOf(peer: PeerId): string | undefined {
    const { presence } = this.#options
    return (peer === this.me ? presence.self() : presence.card(peer))?.zone
  }

  /** Lists the other peers that have announced an address for the protocol, and have not withdrawn it. */
  others(protocol: string): Endpoint[] {
    const { registry, presence, isRunning, isHeardOf } = this.#options
    return [...registry.names(`${prefix}${protocol}/`)].sort().flatMap((name) => {
      const { author: peer, value } = registry.get(name) as Entry
      const endpoint = parseValue(stored, value)
      if (endpoint === undefined || peer === this.me) return []
      const isCurrent = endpoint.run === presence.card(peer)?.run
      const isHere = isCurrent && isRunning(peer)
      return { peer, address: endpoint.address, isRunning: isHere, isHeardOf: isCurrent && !isHere && isHeardOf(peer) }
    })
  }

  async #put(protocol: string, value: string): Promise<void> {
    const { registry, tell } = this.#options
    await tell(await registry.put(`${prefix}${protocol}/${this.me}`, value))
  }
}
