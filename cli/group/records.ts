/** `grapevine group seek`, `dead` and `redrive`. */
import type { GroupPosition } from '../../node/index.ts'
import { countOf, newline, note, write, writeJson } from '../output.ts'
import { jsonLine } from '../print/json-line.ts'
import { type GroupArguments, withGroup } from './find.ts'

export async function seek(source: string, name: string, to: GroupPosition, options: GroupArguments): Promise<void> {
  await withGroup(source, name, options, async (group) => {
    await group.open().seek(to)
    if (options.json) await writeJson({ [group.kind]: source, group: name, to })
    else note(`group ${name} on ${source} continues from ${to instanceof Date ? to.toISOString() : to}`)
  })
}

export async function dead(source: string, name: string, options: GroupArguments & { max?: number }): Promise<void> {
  const { json, max } = options
  await withGroup(source, name, options, async (group) => {
    const letters = await group.open().deadLetters({ max })
    for (const letter of letters) await write(json ? jsonLine(letter) : Buffer.concat([letter.value, newline]))
    if (letters.length === 0) note(`group ${name} on ${source} has no dead letters`)
  })
}

export async function redrive(source: string, name: string, options: GroupArguments & { max?: number }): Promise<void> {
  const { json, max } = options
  await reportRedriven(await withGroup(source, name, options, (group) => group.open().redrive({ max })), json)
}

export async function reportRedriven(redriven: number, json: boolean | undefined): Promise<void> {
  if (json) await writeJson({ redriven })
  else note(`resent ${countOf(redriven, 'dead letter')}`)
}
