/** The options that the commands for sending to a topic and a log share. */
import { type Command, Option } from 'commander'
import { argumentOf } from '../input/text.ts'

export function addKeyOptions(command: Command): Command {
  return command
    .addOption(new Option('--key <key>', 'the key of every record').argParser(argumentOf).conflicts('keyField'))
    .option('--key-field <field>', 'read each value as a JSON object, and use this field as the key')
}
