import type { Command } from 'commander'
import { applyDefinitions, definitionsOf } from '../../node/index.ts'
import { type PlaceOptions, withPeer } from '../connect/open.ts'
import { readDefinitions } from '../definitions.ts'
import { printImported } from '../exchange/definitions.ts'
import { addPlaceOptions } from '../options/shared-options.ts'
import { closeOutputFile, countOf, note, table, write, writeJson } from '../output.ts'

export function addApply(program: Command): void {
  const command = program
    .command('apply')
    .description('Create or change the objects that a file of definitions declares. Nothing is deleted.')
    .argument('<file>', 'YAML or JSON, as `grapevine export` or RabbitMQ writes it')
    .option('--dry-run', 'check the file and print the changes, without making them')
  addPlaceOptions(command).action(apply)
}

export function addExport(program: Command): void {
  const command = program
    .command('export')
    .description(
      'Print the definitions of all objects as YAML. They include password hashes and the secret keys of SQS.',
    )
  addPlaceOptions(command).action(async (options: PlaceOptions) => {
    const definitions = await withPeer(options, ({ peer }) => definitionsOf(peer))
    closeOutputFile()
    if (options.json) await writeJson(definitions)
    else await write((await import('yaml')).stringify(definitions, { lineWidth: 0, aliasDuplicateObjects: false }))
  })
}

async function apply(file: string, options: PlaceOptions & { dryRun?: boolean }): Promise<void> {
  const { definitions, explain } = await readDefinitions(file)
  const { dryRun } = options
  const applied = await withPeer(options, ({ peer }) =>
    applyDefinitions({ peer, definitions, dryRun }).catch((error) => Promise.reject(explain(error))),
  )
  if (options.json) return writeJson(applied)
  const { changes, imported } = applied
  if (imported !== undefined) return printImported(imported, dryRun ? 'would import' : 'imported')
  const rows = changes.map(({ action, section, namespace = '', name, fields = [] }) => [
    ...[action, section, namespace, name],
    fields.join(', '),
  ])
  if (rows.length > 0) await write(table(['ACTION', 'SECTION', 'NAMESPACE', 'NAME', 'SETTINGS'], rows))
  note(`${dryRun ? 'would make' : 'made'} ${countOf(changes.length, 'change')}`)
}
