import { setTimeout as sleep } from 'node:timers/promises'
import type { Command } from 'commander'
import type { Member, Peer } from '../../node/index.ts'
import { knownFolder, period } from '../argument.ts'
import { addPlaceOptions, type PlaceOptions, withPeer } from '../open.ts'
import { countOf, note, peerText, table, write, writeJson } from '../output.ts'
import { aborted } from '../stop.ts'

const progressMs = 1_000

export function addPeers(program: Command): void {
  const peers = program.command('peers').description('List the members of the mesh, or remove a member.')
  const verb = (name: string, description: string, isDefault = false) =>
    addPlaceOptions(peers.command(name, { isDefault }).description(description), knownFolder)
  verb('list', 'List the members of the mesh, also absent ones, with what each holds.', true).action(list)
  verb('remove', 'Move the votes and copies of a running or dead peer to others, and forget the peer.')
    .argument('<peer>', 'its name, its id, or the last six characters of its id')
    .option('--force', 'remove a dead peer even if data is lost with it')
    .option('--timeout <duration>', 'how long to wait for the data to move (default: 1h)', period)
    .action(remove)
}

async function list(options: PlaceOptions): Promise<void> {
  await withPeer(options, async ({ peer }) => {
    const members = await peer.peers()
    if (options.json) return writeJson(members)
    const rows = members.map((member) => [
      peerText(member),
      `${member.state}${member.isRemoving ? ', being removed' : ''}`,
      member.isInMemory ? 'memory' : 'disk',
      namesOf(member.topics),
      namesOf([...new Set(member.votes.map(({ log }) => log))]),
      member.isArbiter ? 'yes' : '-',
    ])
    await write(table(['PEER', 'STATE', 'STORAGE', 'TOPICS AND QUEUES', 'VOTES ON LOGS', 'DECIDES NAMES'], rows))
  })
}

function namesOf(names: readonly string[]): string {
  if (names.length === 0) return '-'
  return `${names.slice(0, 2).join(', ')}${names.length > 2 ? ` and ${names.length - 2} more` : ''}`
}

async function remove(name: string, options: PlaceOptions & { force?: boolean; timeout?: number }): Promise<void> {
  await withPeer(options, async ({ peer }, stop) => {
    const over = new AbortController()
    showProgress(peer, over.signal).catch(() => undefined)
    const removing = peer.removePeer(name, { force: options.force, timeoutMs: options.timeout })
    const member = await Promise.race([removing, aborted(stop)]).finally(() => over.abort())
    if (member === undefined) {
      note('stopped waiting: the data goes on moving, and `grapevine peers` shows the state')
      process.exitCode = 1
    } else if (options.json) await writeJson({ removed: member.id })
    else note(`removed peer ${peerText(member)}`)
  })
}

async function showProgress(peer: Peer, signal: AbortSignal): Promise<void> {
  for (let before = ''; ; await sleep(progressMs, undefined, { signal })) {
    const text = (await peer.peers()).flatMap(progressOf).join('; ')
    if (text !== before && text !== '' && !signal.aborted) note(text)
    before = text
  }
}

function progressOf({ left, ...member }: Member): string[] {
  if (left === undefined) return []
  return [`${peerText(member)}: ${countOf(left.votes, 'vote')} and ${countOf(left.topics, 'topic')} left to move`]
}
