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
import { addPlaceOptions, openPeer, type PlaceOptions } from '../open.ts'
import { byteText, countOf, note, tell, writeJson } from '../output.ts'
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
    .description('Write everything that the peer has to a file, as of one moment, while it goes on.')
    .argument('<file>')
  addPlaceOptions(command, knownFolder).action(backup)
}

export function addRestore(program: Command): void {
  program
    .command('restore')
    .description('Make a data folder of a backup. `grapevine up` then starts the peer.')
    .argument('<file>')
    .option('--data <dir>', 'the data folder to make; it must be empty or missing', folder)
    .option('--new-id', 'give the peer an identity of its own, if the original still runs or was removed')
    .option('--check', 'only check that the backup is whole')
    .option('--json', 'data as JSON')
    .action(restore)
}

async function backup(file: string, options: PlaceOptions): Promise<void> {
  if (file === '-')
    throw new GrapevineError('InvalidOption', 'name a file: a backup is read again before it counts', {
      option: 'file',
    })
  const data = options.data ?? defaultFolder()
  // A peer would start in an empty folder, and its backup would look like a success.
  if (options.api === undefined && !existsSync(join(data, 'key')))
    throw new GrapevineError('FolderInvalid', `${data} is not the data folder of a peer: name it with --data`, {
      folder: data,
    })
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
    `This peer does not carry ${countOf(names.length, 'topic')} of the mesh (${shown}): back up the other peers too.`,
  )
}

async function restore(file: string, { data, newId, check, json }: RestoreArguments): Promise<void> {
  const signal = stopSignal()
  const info = check
    ? await verifyBackup({ file, signal })
    : await restoreBackup({ file, data: data ?? defaultFolder(), newId, signal })
  if (json) await writeJson(info)
  else if (check) note(`${file} is whole: ${describe(info)}`)
  else {
    note(`restored ${describe(info)}`)
    note(`Start the peer with ${upIn(data)} and the options that it had.`)
    note('If most peers of the mesh are restored, continue the logs with `grapevine log recover` once all of them run.')
  }
}

function describe({ peer, name, time, bytes }: BackupInfo): string {
  return `${byteText(bytes)} of ${name === undefined ? peer : `${name} (${peer})`}, as of ${new Date(time).toISOString()}`
}
