/** `grapevine backup` and `grapevine restore`. */
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { type Command, Option } from 'commander'
import {
  type BackupInfo,
  createBackup,
  GrapevineError,
  type Omission,
  restoreBackup,
  verifyBackup,
} from '../../node/index.ts'
import type { Wanted } from '../backup/restore-one.ts'
import { defaultFolder, runningIn, upIn } from '../connect/folder.ts'
import { openPeer, type PlaceOptions } from '../connect/open.ts'
import { folder, knownFolder } from '../options/argument.ts'
import { addPlaceOptions } from '../options/shared-options.ts'
import { byteText, countOf, note, tell, writeJson } from '../output.ts'
import { stopSignal } from '../process/stop.ts'

interface RestoreArguments {
  data?: string
  newId?: boolean
  check?: boolean
  queue?: string
  topic?: string
  log?: string
  as?: string
  namespace?: string
  json?: boolean
}

export function addBackup(program: Command): void {
  const command = program
    .command('backup')
    .description('Write a backup of a peer to a file. The backup is a consistent snapshot, and the peer keeps running.')
    .argument('<file>')
    .option('--cluster', 'first copy the topics and logs that only other peers store, so that one file has everything')
  addPlaceOptions(command, knownFolder).action(backup)
}

export function addRestore(program: Command): void {
  const kinds = ['queue', 'topic', 'log']
  const one = (kind: string) =>
    new Option(`--${kind} <name>`, `copy only this ${kind} into the running cluster`).conflicts([
      ...kinds.filter((other) => other !== kind),
      'newId',
      'check',
    ])
  program
    .command('restore')
    .description(
      'Restore a backup into a data directory, from which `grapevine up` then starts the restored peer. Alternatively, copy one queue, topic or log from the backup into a running cluster.',
    )
    .argument('<file>')
    .option(
      '--data <dir>',
      'the data directory to create, which must be empty or not exist. With --queue, --topic or --log: that of a running peer',
      folder,
    )
    .option(
      '--new-id',
      'give the restored peer a new identity. This is required if the original peer still runs or was removed from the cluster',
    )
    .option('--check', 'only verify that the backup is complete and undamaged')
    .addOption(one('queue'))
    .addOption(one('topic'))
    .addOption(one('log'))
    .option('--as <name>', 'the name of the copy, which must not exist (default: the original name)')
    .option('--namespace <name>', 'the namespace of the queue, topic or log (default: /)')
    .option('--json', 'print the result as JSON')
    .action(restore)
}

async function backup(file: string, options: PlaceOptions & { cluster?: boolean }): Promise<void> {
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
    const info = await createBackup({ peer: opened.peer, file, cluster: options.cluster, signal })
    if (options.json) await writeJson(info)
    else note(`wrote ${file}: ${describe(info)}`)
    tellMissing(info.missing ?? [])
    if (options.cluster && info.missing?.length) process.exitCode = 1
  } finally {
    await opened.end()
  }
}

function tellMissing(missing: readonly Omission[]): void {
  if (missing.length === 0) return
  tell('The backup lacks the following. Back up the other peers too, or use --cluster while they are running.')
  for (const { kind, name, partitions } of missing) {
    const numbers = partitions && `, partition${partitions.length === 1 ? '' : 's'} ${partitions.join(', ')}`
    tell(`  ${kind}${kind === 'acknowledgements' ? ' of' : ''} ${name}${numbers ?? ''}`)
  }
}

async function restorePart(file: string, kind: Wanted['kind'], options: RestoreArguments): Promise<void> {
  const { data, json, [kind]: name = '', as = name, namespace = '/' } = options
  const { restoreOne } = await import('../backup/restore-one.ts')
  const signal = stopSignal()
  if ((await runningIn(data ?? defaultFolder())) === undefined) {
    const message = `no peer runs in ${data ?? defaultFolder()}: give the data directory of a running peer with --data`
    throw new GrapevineError('InvalidOption', message, { option: 'data' })
  }
  const opened = await openPeer({ data, discovery: true }, signal)
  try {
    const records = await restoreOne(opened.peer, { file, kind, name, as, namespace, signal })
    if (json) await writeJson({ [kind]: as, records })
    else note(`restored ${countOf(records, 'record')} to ${kind} ${as}`)
  } finally {
    await opened.end()
  }
}

async function restore(file: string, options: RestoreArguments): Promise<void> {
  const { data, newId, check, json } = options
  const kind = (['queue', 'topic', 'log'] as const).find((each) => options[each] !== undefined)
  if (kind !== undefined) return restorePart(file, kind, options)
  const stray = (['as', 'namespace'] as const).find((each) => options[each] !== undefined)
  if (stray !== undefined)
    throw new GrapevineError('InvalidOption', `--${stray} needs --queue, --topic or --log`, { option: stray })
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
  if (check) tellMissing(info.missing ?? [])
}

function describe({ peer, name, time, bytes }: BackupInfo): string {
  return `${byteText(bytes)} of ${name === undefined ? peer : `${name} (${peer})`}, as of ${new Date(time).toISOString()}`
}
