import { type Command, Option } from 'commander'
import type { Compatibility, RequireOptions, SchemaFormat, Schemas } from '../../node/index.ts'
import { type PlaceOptions, withPeer } from '../connect/open.ts'
import { mayDelete } from '../input/confirm.ts'
import { readTextFile } from '../input/text.ts'
import { reportDeleted } from '../noun/existing.ts'
import type { Noun } from '../noun/noun.ts'
import { atLeastOne } from '../options/argument.ts'
import { note, table, write, writeJson } from '../output.ts'

export const schema: Noun = {
  name: 'schema',
  description: 'Manage schemas. The subject NAME-value describes the values of the topic, queue or log NAME.',
  verbs: {
    list: { description: 'List the subjects with their versions.', define: (command) => command.action(list) },
    show: {
      description: 'Print the schema of a subject.',
      define: (command) =>
        command
          .argument('<subject>')
          .option('--number <n>', 'the version to print (default: the latest)', atLeastOne)
          .action(show),
    },
    create: {
      description: 'Add the schema in a file to a subject. Fails if the schema is not compatible.',
      define: (command) =>
        command
          .argument('<subject>')
          .argument('<file>', 'the file that has the schema')
          .addOption(
            new Option('--schema-format <format>', 'the format').choices(['avro', 'json', 'protobuf']).default('avro'),
          )
          .action(create),
    },
    set: {
      description: 'Change the compatibility level of a subject.',
      define: (command) =>
        command
          .argument('<subject>')
          .requiredOption(
            '--compatibility <level>',
            'none, backward, forward or full. The last three also exist with -transitive',
          )
          .action((subject: string, options: PlaceOptions & { compatibility: Compatibility }) =>
            withSchemas(options, (schemas) => schemas.setCompatibility(options.compatibility, subject)),
          ),
    },
    delete: {
      description: 'Delete all versions of a subject. Records that name these versions can still be decoded.',
      define: (command) => command.argument('<subject>').option('--yes', 'do not ask for confirmation').action(remove),
    },
    require: {
      description: 'Make a topic, queue or log refuse values that do not fit its schema.',
      define: (command) =>
        named(command)
          .addOption(
            new Option('--json-values <choice>', 'whether an Avro or Protobuf schema admits JSON').choices([
              'accept',
              'refuse',
            ]),
          )
          .action(enforce),
    },
    release: {
      description: 'Make a topic, queue or log accept all values again.',
      define: (command) =>
        named(command).action((name: string, options: PlaceOptions) =>
          withSchemas(options, (schemas) => schemas.setRequired(name, false)),
        ),
    },
  },
}

function withSchemas<R>(options: PlaceOptions, act: (schemas: Schemas) => Promise<R>): Promise<R> {
  return withPeer(options, ({ peer }) => act(peer.schemas()))
}

function named(command: Command): Command {
  return command.argument('<name>', 'the name of the topic, queue or log')
}

async function enforce(name: string, options: PlaceOptions & { jsonValues?: RequireOptions['json'] }): Promise<void> {
  const all = await withSchemas(options, async (schemas) => {
    await schemas.setRequired(name, true, options.jsonValues && { json: options.jsonValues })
    return schemas.list()
  })
  const { format, json } = all.find(({ subject }) => subject === `${name}-value`) ?? {}
  if (json === undefined && (format === 'avro' || format === 'protobuf'))
    note(
      `${name} also accepts JSON, which ${format} consumers cannot decode: choose with --json-values accept or refuse`,
    )
}

async function list(options: PlaceOptions): Promise<void> {
  const all = await withSchemas(options, (schemas) => schemas.list())
  if (options.json) return writeJson(all)
  const rows = all.map((each) => [
    each.subject,
    each.format,
    each.versions.join(),
    each.compatibility,
    each.isRequired ? 'yes' : 'no',
  ])
  await write(table(['SUBJECT', 'FORMAT', 'VERSIONS', 'COMPATIBILITY', 'REQUIRED'], rows))
}

async function show(subject: string, options: PlaceOptions & { number?: number }): Promise<void> {
  const found = await withSchemas(options, (schemas) => schemas.get(subject, options.number))
  await (options.json ? writeJson(found) : write(`${found.schema.trimEnd()}\n`))
}

async function create(
  subject: string,
  file: string,
  options: PlaceOptions & { schemaFormat: SchemaFormat },
): Promise<void> {
  const definition = { format: options.schemaFormat, schema: await readTextFile(file) }
  const added = await withSchemas(options, (schemas) => schemas.register(subject, definition))
  if (options.json) await writeJson(added)
  else note(`the schema is version ${added.version} of ${subject}, and has the id ${added.id}`)
}

async function remove(subject: string, options: PlaceOptions & { yes?: boolean }): Promise<void> {
  await withPeer(options, async ({ peer }, stop) => {
    const { version } = await peer.schemas().get(subject)
    if (!(await mayDelete({ reasons: [`subject ${subject} has version ${version}`], yes: options.yes, stop }))) return
    await peer.schemas().delete(subject)
    await reportDeleted('subject', subject, options.json)
  })
}
