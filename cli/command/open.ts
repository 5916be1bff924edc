import type { Command } from 'commander'
import { GrapevineError, pageLink } from '../../node/index.ts'
import { defaultFolder, upIn } from '../connect/folder.ts'
import { type PlaceOptions, withRunningApi } from '../connect/open.ts'
import { apiDescription } from '../options/shared-options.ts'
import { note, write, writeJson } from '../output.ts'
import { openInBrowser } from '../process/browser.ts'

interface OpenOptions extends Pick<PlaceOptions, 'api' | 'data' | 'json'> {
  print?: boolean
}

export function addOpen(program: Command): void {
  program
    .command('open')
    .description('Open the web console of the running peer in a browser.')
    .option('--data <dir>', 'the data directory of the running peer')
    .option('--api <host:port>', apiDescription)
    .option('--print', 'print the login link instead of opening it. The link works only once')
    .option('--json', 'print the login link as JSON instead of opening it')
    .action(openPage)
}

async function openPage(options: OpenOptions): Promise<void> {
  const link = await withRunningApi(options, pageLink)
  if (link === undefined) {
    const message = `no peer runs in ${options.data ?? defaultFolder()}: start one with ${upIn(options.data)}`
    throw new GrapevineError('ApiFailed', message, { status: 0 })
  }
  if (options.json) return await writeJson({ link })
  if (options.print) return await write(`${link}\n`)
  const opens = await openInBrowser(link)
  note(
    opens
      ? 'Opening the web console. If no browser appears, use this link, which works once:'
      : 'No browser could be started. Open this link, which works once:',
  )
  await write(`${link}\n`)
}
