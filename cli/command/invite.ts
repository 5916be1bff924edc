import { type Command, Option } from 'commander'
import { period } from '../options/argument.ts'
import { apiDescription } from '../options/shared-options.ts'
import { closeOutputFile, write, writeJson } from '../output.ts'
import { createInvite, type InviteOptions } from '../peer/invite.ts'

export function addInvite(program: Command): void {
  const mesh = 'the cluster secret, needed only if the command cannot read the data directory of the peer'
  program
    .command('invite')
    .description(
      'Print an invite that lets another peer join the cluster. Start the new peer with the invite in GRAPEVINE_JOIN. It contains the addresses of the running peer and the cluster secret. With --expires or --once, it contains no secret, and the new peer gets the secret from the running peer.',
    )
    .option('--data <dir>', 'the data directory of the running peer')
    .option('--api <host:port>', apiDescription)
    .addOption(new Option('--mesh <secret>', mesh).env('GRAPEVINE_MESH'))
    .option(
      '--expires <duration>',
      'how long the invite is valid (default: 1d with --once, otherwise until a rotation)',
      period,
    )
    .option('--once', 'admit only one peer')
    .option('--json', 'print the invite and its addresses as JSON')
    .action(printInvite)
}

async function printInvite(options: InviteOptions): Promise<void> {
  const { invite, addresses, expiresAt } = await createInvite(options)
  closeOutputFile()
  await (options.json ? writeJson({ invite, addresses, expiresAt }) : write(`${invite}\n`))
}
