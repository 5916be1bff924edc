/** `grapevine exchange import` and `export`, which use the definitions format of RabbitMQ. */
import { type Applied, GrapevineError } from '../../node/index.ts'
import { type PlaceOptions, withPeer } from '../connect/open.ts'
import { parseExactly, trailingCommaIn } from '../input/document.ts'
import { readTextFile } from '../input/text.ts'
import { closeOutputFile, countOf, note, table, write, writeJson } from '../output.ts'

export async function exportAll(options: PlaceOptions): Promise<void> {
  const { exportDefinitions } = await import('../../node/amqp.ts')
  closeOutputFile()
  await writeJson(await withPeer(options, ({ peer }) => exportDefinitions({ peer })))
}

export async function importFile(file: string, options: PlaceOptions): Promise<void> {
  const definitions = await definitionsIn(file)
  const { importDefinitions } = await import('../../node/amqp.ts')
  const imported = await withPeer(options, ({ peer }) => importDefinitions({ peer, definitions }))
  if (options.json) return writeJson(imported)
  await printImported(imported, 'imported')
}

export async function printImported(imported: NonNullable<Applied['imported']>, verb: string): Promise<void> {
  const { exchanges, queues, bindings, skipped } = imported
  const counts = [countOf(exchanges, 'exchange'), countOf(queues, 'queue'), countOf(bindings, 'binding')]
  note(`${verb} ${counts.join(', ')}`)
  if (skipped.length === 0) return
  const rows = skipped.map(({ what, name, vhost = '', reason }) => [what, name, vhost, reason])
  await write(table(['SKIPPED', 'NAME', 'VHOST', 'REASON'], rows))
}

async function definitionsIn(file: string): Promise<unknown> {
  const refuse = (reason: string, cause: unknown) =>
    new GrapevineError('InvalidOption', `${file} ${reason}`, { option: 'file' }, cause)
  const text = await readTextFile(file)
  try {
    // Long numbers become strings, because header bindings compare strings. The `x-` arguments stay numbers.
    return parseExactly(text, (field) => !field.startsWith('x-'))
  } catch (error) {
    const comma = trailingCommaIn(text)
    const line = text.slice(0, comma).split(/\r\n?|\n/).length
    const why = comma < 0 ? (error as Error).message : `line ${line} has a comma before a closing bracket`
    throw refuse(`is not JSON: ${why}. Export the definitions with \`rabbitmqctl export_definitions\``, error)
  }
}
