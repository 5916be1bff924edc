/** `grapevine secret show` and `grapevine secret rotate`. */

import { type PlaceOptions, withPeer } from '../connect/open.ts'
import type { Noun } from '../noun/noun.ts'
import { each } from '../options/argument.ts'
import { closeOutputFile, countOf, note, peerText, table, write, writeJson } from '../output.ts'

export const secret: Noun = {
  name: 'secret',
  description: 'Replace the cluster secret while the cluster keeps running, for example to lock out a lost machine.',
  verbs: {
    show: {
      description:
        "Print the cluster secret, if it is an account's or a rotation created it. A new peer takes the secret in GRAPEVINE_MESH.",
      define: (command) => command.action(show),
    },
    rotate: {
      description:
        'Replace the cluster secret with a random secret, and cancel all invites. Members get the new secret automatically, even if they are not running now. Removed peers do not get it, and lose their connections.',
      define: (command) =>
        command
          .option('--without <peer>', 'the name or id of another peer to lock out (repeatable)', each)
          .action(rotate),
    },
  },
}

async function show(options: PlaceOptions): Promise<void> {
  const status = await withPeer(options, ({ peer }) => peer.secret.status())
  closeOutputFile()
  if (options.json) return writeJson(status)
  if (status.secret !== undefined) return write(`${status.secret}\n`)
  note('The cluster secret has never been rotated. This command does not print a secret that you chose.')
  process.exitCode = 1
}

async function rotate(options: PlaceOptions & { without?: string[] }): Promise<void> {
  const rotation = await withPeer(options, ({ peer }) => peer.secret.rotate({ without: options.without }))
  if (options.json) return writeJson(rotation)
  const rows = rotation.peers.map((peer) => [
    peerText(peer),
    peer.isAbsentGuest ? 'excluded (absent guest)' : peer.state,
  ])
  await write(table(['PEER', 'SECRET'], rows))
  note(`Rotated the cluster secret to generation ${rotation.generation}. \`grapevine secret show\` prints it.`)
  note('If the list has a peer that you do not know, rotate again and name that peer in --without.')
  if (rotation.peers.some(({ isAbsentGuest }) => isAbsentGuest))
    note('The absent guests are locked out. Restart each of them with the new secret, or with a new invite.')
  const pending = rotation.peers.filter(({ state }) => state === 'pending').length
  if (pending > 0) note(`${countOf(pending, 'peer')} will accept the old secret until reconnected to the cluster.`)
}
