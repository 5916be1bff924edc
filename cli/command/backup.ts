/** `grapevine backup` and `grapevine restore`. */
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import type { Command } from 'commander'
import {
  type BackupInfo,
  createBackup,
  GrapevineError,
  type Peer,
  restoreBackup,
  verifyBackup,
} from '../../node/index.ts'
import { folder, knownFolder } from '../argument.ts'
import { defaultFolder, upIn } from '../folder.ts'
import { openPeer, type PlaceOptions } from '../open.ts'
import { byteText, countOf, note, tell, writeJson } from '../output.ts'
import { addPlaceOptions } from '../shared-options.ts'
import { stopSignal } from '../stop.ts'

interface RestoreArguments {
  data?: string
  newId?: boolean
  check?: boolean
  json?: boolean
}

const namesShownMax = 5

export function addBackup(program: Command): void {
  const command = program
    .command('backup')
    .description('Write a backup of a peer to a file. The backup is a consistent snapshot, and the peer keeps running.')
    .argument('<file>')
  addPlaceOptions(command, knownFolder).action(backup)
}

export function addRestore(program: Command): void {
  program
    .command('restore')
    .description('Restore a backup into a data directory. `grapevine up` then starts the restored peer.')
    .argument('<file>')
    .option('--data <dir>', 'the data directory to create, which must be empty or not exist', folder)
    .option(
      '--new-id',
      'give the restored peer a new identity. This is required if the original peer still runs or was removed from the cluster',
    )
    .option('--check', 'only verify that the backup is complete and undamaged')
    .option('--json', 'print the result as JSON')
    .action(restore)
}

async function backup(file: string, options: PlaceOptions): Promise<void> {
  if (file === '-')
    throw new GrapevineError(
      'InvalidOption',
      'a backup cannot go to stdout, because it is read back for verification: give a file name',
      {
        option: 'file',
      },
    )
  const data = options.data ?? defaultFolder()
  // Otherwise a temporary peer would start in the empty directory, and its empty backup would look like a success.
  if (options.api === undefined && !existsSync(join(data, 'key')))
    throw new GrapevineError(
      'FolderInvalid',
      `${data} is not the data directory of a peer: give the right directory with --data`,
      {
        folder: data,
      },
    )
  const signal = stopSignal()
  const opened = await openPeer(options.api === undefined ? { ...options, data } : options, signal)
  try {
    const info = await createBackup({ peer: opened.peer, file, signal })
    if (options.json) await writeJson(info)
    else note(`wrote ${file}: ${describe(info)}`)
    await tellMissing(opened.peer)
  } finally {
    await opened.end()
  }
}

async function tellMissing(peer: Peer): Promise<void> {
  const names = (await peer.topics()).filter(({ held }) => held !== 'carry').map(({ name }) => name)
  if (names.length === 0) return
  const shown = `${names.slice(0, namesShownMax).join(', ')}${names.length > namesShownMax ? ', …' : ''}`
  tell(
    `This peer does not store ${countOf(names.length, 'topic')} of the cluster (${shown}): back up the other peers too.`,
  )
}

async function restore(file: string, { data, newId, check, json }: RestoreArguments): Promise<void> {
  const signal = stopSignal()
  const info = check
    ? await verifyBackup({ file, signal })
    : await restoreBackup({ file, data: data ?? defaultFolder(), newId, signal })
  if (json) await writeJson(info)
  else if (check) note(`${file} is intact: ${describe(info)}`)
  else {
    note(`restored ${describe(info)}`)
    note(`Start the peer with ${upIn(data)} and its previous options.`)
    note('If you restore a majority of the peers, run `grapevine log recover` when all of them are running.')
  }
}

function describe({ peer, name, time, bytes }: BackupInfo): string {
  return `${byteText(bytes)} of ${name === undefined ? peer : `${name} (${peer})`}, as of ${new Date(time).toISOString()}`
}
