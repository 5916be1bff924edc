/** The meshes of a linked run, their links, and the flows that are sent and judged. */

import type { SimulatedPeerOptions } from '../story/options.ts'
import type { SimulatedPeer } from '../story/peer.ts'

export type FlowKind = 'queue' | 'log' | 'topic' | 'subject'

export interface Flow {
  readonly kind: FlowKind
  /** For subjects, the name of the hub's log that is bound to them. */
  readonly name: string
  readonly from: readonly string[]
  readonly to: readonly string[]
}

export interface Link {
  readonly hub: string
  readonly site: string
  /** Default: the name of the site. */
  readonly name?: string
  readonly in: string[]
  readonly out: string[]
  /** Whether another path brings all that this link brings. */
  readonly isSpare?: boolean
}

export interface Shape {
  readonly name: string
  /** The number of peers in each mesh. */
  readonly meshes: Readonly<Record<string, number>>
  readonly links: readonly Link[]
  readonly flows: readonly Flow[]
  /** The fault that only this shape can bear. */
  readonly special?: 'wipe' | 'restore'
}

export type Meshes = ReadonlyMap<string, readonly SimulatedPeer[]>

function star(name: string, hubs: number, sizes: number[], special?: Shape['special']): Shape {
  const sites = sizes.map((_, at) => `shop${at}`)
  const inward = (kind: FlowKind, name: string): Flow => ({ kind, name, from: sites, to: ['hub'] })
  return {
    name,
    meshes: { hub: hubs, ...Object.fromEntries(sizes.map((size, at) => [`shop${at}`, size])) },
    links: sites.map((site) => ({
      ...{ hub: 'hub', site },
      in: ['queue:orders', 'log:sales', 'topic:notes', 'subject:readings/{link}/#'],
      out: ['log:prices', 'queue:jobs-{link}'],
    })),
    flows: [
      ...[inward('queue', 'orders'), inward('log', 'sales'), inward('topic', 'notes'), inward('subject', 'readings')],
      { kind: 'log', name: 'prices', from: ['hub'], to: sites },
      ...sites.map((site): Flow => ({ kind: 'queue', name: `jobs-${site}`, from: ['hub'], to: [site] })),
    ],
    ...(special && { special }),
  }
}

const all = ['a', 'b', 'c']
const ring: Shape = {
  name: 'ring',
  meshes: { a: 1, b: 2, c: 1 },
  links: all.map((site, at) => ({
    ...{ site, hub: all[(at + 1) % 3] as string, out: [] },
    in: ['log:sales', 'topic:notes', ...(site === 'c' ? [] : ['queue:orders'])],
  })),
  flows: [
    { kind: 'log', name: 'sales', from: all, to: all },
    { kind: 'topic', name: 'notes', from: all, to: all },
    { kind: 'queue', name: 'orders', from: ['a', 'b'], to: ['c'] },
  ],
}

export const shapes: readonly Shape[] = [
  star('large hub', 3, [1], 'wipe'),
  star('large site', 1, [3]),
  star('restored site', 1, [1, 1], 'restore'),
  ring,
]

/** The log `sales` flows along two paths between the office and the shop. South adds its own records on the way. */
function twoPaths(name: string, way: 'in' | 'out', meshes: Shape['meshes']): Shape {
  const [source, destination] = way === 'out' ? ['office', 'shop'] : ['shop', 'office']
  const linkOf = (hub: string, site: string, isSpare: boolean): Link => {
    return { hub, site, name: `${hub}-${site}`, in: [], out: [], [way]: ['log:sales'], isSpare }
  }
  const spare =
    'north' in meshes
      ? [linkOf('office', 'north', true), linkOf('north', 'shop', true)]
      : [linkOf('office', 'shop', true)]
  return {
    name,
    meshes,
    links: [...spare, linkOf('office', 'south', false), linkOf('south', 'shop', false)],
    flows: [{ kind: 'log', name: 'sales', from: [source, 'south'], to: ['south', destination] }],
  }
}

/** South is a site of two hubs, so its copies have a higher rank than those that the office sends to the shop. */
const detour: Shape = {
  name: 'detour through a site',
  meshes: { office: 1, south: 1, shop: 2 },
  links: [
    { hub: 'shop', site: 'office', name: 'shop-office', in: ['log:sales'], out: [], isSpare: true },
    { hub: 'office', site: 'south', name: 'office-south', in: [], out: ['log:sales'] },
    { hub: 'shop', site: 'south', name: 'shop-south', in: ['log:sales'], out: [] },
  ],
  flows: [{ kind: 'log', name: 'sales', from: ['office', 'south'], to: ['south', 'shop'] }],
}

const diamond = { office: 1, north: 1, south: 1, shop: 1 }

export const shortShapes: readonly Shape[] = [
  twoPaths('diamond to a site', 'out', diamond),
  twoPaths('diamond to a hub', 'in', diamond),
  star('small star', 1, [1, 1]),
  twoPaths('triangle to a site', 'out', { office: 1, south: 1, shop: 2 }),
  twoPaths('triangle to a hub', 'in', { office: 1, south: 1, shop: 2 }),
  detour,
]

/** Without `expectPeers`, the first peer would found a cluster of its own when it has lost its disk. */
export function peersOf({ meshes, links, special }: Shape): SimulatedPeerOptions[] {
  return Object.entries(meshes).flatMap(([cluster, length]) =>
    Array.from({ length }, (_, at) => ({
      name: `${cluster}-${at}`,
      cluster,
      ...(special === 'wipe' && { expectPeers: length }),
      isHub: links.some(({ hub }) => hub === cluster),
    })),
  )
}
