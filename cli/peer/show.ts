/** `grapevine peer list` and `grapevine peer show`. */
import { GrapevineError, type Guest, type Member } from '../../node/index.ts'
import { type PlaceOptions, withPeer } from '../connect/open.ts'
import { notFound } from '../noun/existing.ts'
import { agoText, byteText, peerText, table, write, writeJson } from '../output.ts'

export async function list(options: PlaceOptions & { guests?: boolean }): Promise<void> {
  const [members, { guests = [] }] = await withPeer(options, ({ peer }) => Promise.all([peer.peers(), peer.status()]))
  for (const peers of [members, guests])
    peers.sort((a, b) => (a.name ?? a.id).localeCompare(b.name ?? b.id, 'en', { numeric: true }))
  if (options.guests) return options.json ? writeJson(guests) : write(guestTable(guests))
  if (options.json) return writeJson(members)
  const hasZones = members.some(({ zone }) => zone !== undefined)
  const zoneColumn = (text: string) => (hasZones ? [text] : [])
  const rows = members.map((member) => [
    peerText(member),
    ...zoneColumn(member.zone ?? '-'),
    stateOf(member),
    member.isInMemory ? 'memory' : 'disk',
    firstOf(member.topics),
    firstOf([...new Set(logVotesOf(member).map(({ log }) => log))]),
    member.isArbiter ? 'yes' : '-',
  ])
  const head = [
    'PEER',
    ...zoneColumn('ZONE'),
    'STATE',
    'STORAGE',
    'TOPICS AND QUEUES',
    'VOTES ON LOGS',
    'DECIDES NAMES',
  ]
  await write(table(head, rows))
  if (guests.length > 0) await write(`\n${guestTable(guests)}`)
}

/** Queues are listed by their names, beside the topics. */
function logVotesOf({ votes }: Member): Member['votes'] {
  return votes.filter(({ queue }) => queue === undefined)
}

function guestTable(guests: readonly Guest[]): string {
  const rows = guests.map((guest) => [peerText(guest), guest.state, guest.isInMemory ? 'memory' : 'disk'])
  return table(['GUEST', 'STATE', 'STORAGE'], rows)
}

export async function show(name: string, options: PlaceOptions): Promise<void> {
  await withPeer(options, async ({ peer }) => {
    const member = findMember(name, await peer.peers())
    // Only a running peer reports its version, addresses and traffic.
    const live = member.state === 'running' ? (await peer.mesh()).find(({ id }) => id === member.id) : undefined
    const { version, addresses, since, bytes } = live ?? {}
    if (options.json) return writeJson({ ...member, version, addresses, since, bytes })
    const liveRows = live && [
      ['version', live.version],
      ...live.addresses.map((address) => ['address', address]),
      ['running for', agoText(live.since, live.time)],
      ['connected peers', String(live.friends.length)],
      ['stored', byteText(live.bytes.stored)],
    ]
    const rows = [
      ['id', member.id],
      ...(member.zone === undefined ? [] : [['zone', member.zone]]),
      ['state', stateOf(member)],
      ['storage', member.isInMemory ? 'memory' : 'disk'],
      ...(liveRows ?? []),
      ['topics and queues', member.topics.join(', ') || '-'],
      [
        'votes on logs',
        logVotesOf(member)
          .map(({ log, partition }) => `${log}/${partition}`)
          .join(', ') || '-',
      ],
      ['decides names', member.isArbiter ? 'yes' : 'no'],
    ]
    await write(table(['PEER', peerText(member)], rows))
  })
}

/** Accepts the same names as `Peer.removePeer`. Throws `InvalidOption` unless exactly one member matches. */
function findMember(name: string, members: readonly Member[]): Member {
  const candidates = [
    members.filter(({ id }) => id === name),
    members.filter((member) => member.name === name),
    members.filter(({ id }) => name.length >= 6 && id.endsWith(name)),
  ]
  const [member, ...others] = candidates.find((matches) => matches.length > 0) ?? []
  if (member === undefined) throw notFound('peer', name)
  if (others.length === 0) return member
  const ids = [member, ...others].map(({ id, state }) => `${id.slice(-6)} (${state})`).join(', ')
  throw new GrapevineError('InvalidOption', `several peers are named ${name}: use one of the ids ${ids}`, {
    option: 'peer',
  })
}

function stateOf({ state, isRemoving, isExcluded }: Member): string {
  return `${state}${isExcluded ? ', excluded' : ''}${isRemoving ? ', being removed' : ''}`
}

function firstOf(names: readonly string[]): string {
  if (names.length === 0) return '-'
  return `${names.slice(0, 2).join(', ')}${names.length > 2 ? ` and ${names.length - 2} more` : ''}`
}
