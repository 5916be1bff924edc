import { hash } from 'node:crypto'
import { dirname, join, matchesGlob } from 'node:path'
import { type Command, Option } from 'commander'
import { defaultFolder } from '../connect/folder.ts'
import { type PlaceOptions, warn, withPeer } from '../connect/open.ts'
import { type EndOptions, otherEndOf, ownEndOf, refusal } from '../migrate/ends.ts'
import type { End, Setting } from '../migrate/migration.ts'
import { passwordVariable } from '../migrate/remedy.ts'
import { migrate, type RunOptions, verify } from '../migrate/run.ts'
import { systems } from '../migrate/systems.ts'
import { each, folder } from '../options/argument.ts'
import { addPlaceOptions } from '../options/shared-options.ts'

interface Options extends PlaceOptions, EndOptions, RunOptions {
  from?: string
  to?: string
  only?: string[]
  journal?: string
  verify?: boolean
}

export function addMigrate(program: Command): void {
  const urls = 'amqp[s]://USER@HOST[/VHOST], kafka[s]://USER@HOST:PORT[,HOST:PORT] or the endpoint of SQS'
  const command = program
    .command('migrate')
    .description(
      'Move from RabbitMQ, Kafka or SQS, or back. Prints a plan, creates the objects, and copies messages until it is stopped. Run it again to resume.',
    )
    .option('--from <url>', `the system to move from: ${urls}. The password is read from ${passwordVariable}`)
    .addOption(new Option('--to <url>', 'the system to move back to, written like --from').conflicts('from'))
    .option('--only <pattern>', 'copy only the queues or topics that match, such as "orders*" (repeatable)', each)
    .addOption(new Option('--dry-run', 'print only the plan').conflicts(['verify', 'untilSafe']))
    .addOption(new Option('--until-safe', 'exit as soon as it is safe to switch').conflicts('verify'))
    .option('--verify', 'compare both sides, and exit with 1 if they differ')
    .option(
      '--via <url>',
      "the peer's address in the system's protocol. The password is read from GRAPEVINE_PASSWORD (default: the peer's listener, with the user of --api)",
    )
    .option('--password-file <file>', "a file with the other system's password")
    .option('--tls-ca <file>', "the authority of the other system's certificate, as PEM")
    .option('--tls-cert <file>', 'a client certificate for the other system, as PEM')
    .option('--tls-key <file>', 'the key of --tls-cert, as PEM')
    .option(
      '--journal <dir>',
      'where the command records what it has moved (default: in $XDG_DATA_HOME/grapevine/migrations)',
      folder,
    )
  addPlaceOptions(command).action(run)
}

async function run(options: Options): Promise<void> {
  const option = options.to === undefined ? 'from' : 'to'
  const url = options[option]
  if (url === undefined) throw refusal('from', 'give the other system with --from URL, or with --to URL to move back')
  const [system, other] = await otherEndOf(systems, option, url, options)
  const { open } = await system.load()
  await withPeer(options, async ({ peer }, stop) => {
    const own = await ownEndOf(peer, system, options)
    const setting: Setting = {
      source: option === 'from' ? other : own,
      destination: option === 'from' ? own : other,
      peer,
      ...choiceOf(options.only),
      folder: join(options.journal ?? join(dirname(defaultFolder()), 'migrations'), journalNameOf(other), option),
      warn,
    }
    const migration = await open(setting)
    try {
      await (options.verify ? verify(migration, setting, options) : migrate(migration, setting, options, stop))
    } finally {
      await migration.close()
    }
  })
}

function choiceOf(patterns: readonly string[] | undefined): Pick<Setting, 'isChosen' | 'requireChosen'> {
  const unused = new Set(patterns)
  return {
    isChosen(name) {
      const matching = patterns?.filter((pattern) => name === pattern || matchesGlob(name, pattern))
      for (const pattern of matching ?? []) unused.delete(pattern)
      return matching === undefined || matching.length > 0
    },
    requireChosen() {
      const [pattern] = unused
      if (pattern !== undefined) throw refusal('only', `--only ${pattern} matches no queue or topic of the source`)
    },
  }
}

function journalNameOf({ name, hosts, path }: End): string {
  const place = hash('sha256', JSON.stringify([hosts.toSorted(), path])).slice(0, 12)
  return `${name.toLowerCase()}-${place}`
}
