/** The options that the commands for reading a topic, a log and a queue share. */
import { type Command, Option } from 'commander'
import { whereOption } from '../consume/options.ts'
import { atLeastOne, period, start } from '../options/argument.ts'
import { rawOption } from '../print/decode.ts'
import { formatOption, type Template } from './template.ts'

export interface ReadOptions {
  from?: 'earliest' | 'latest' | Date
  last?: number
  where?: string
  count?: number
  idle?: number
  timeout?: number
}

export interface PrintOptions {
  format?: Template
  raw?: boolean
}

/** `unit` is the part of the source that has its own order. */
export function addReadOptions(command: Command, unit: 'topic' | 'partition'): Command {
  return command
    .option(
      '--from <position>',
      'where to start: earliest, latest, a duration ago (10m) or a date (default: latest)',
      start,
    )
    .addOption(
      new Option('--last <n>', `start with the last N records of each ${unit}`)
        .argParser(atLeastOne)
        .conflicts(['from', 'offset', 'name']),
    )
    .addOption(whereOption('print only the matching records').conflicts('last'))
    .option('--count <n>', 'exit after this many records', atLeastOne)
    .option('--idle <duration>', 'exit when no record has arrived for this long', period)
    .option('--timeout <duration>', 'exit after this long, with exit code 1 if --count was not reached', period)
}

export function addPrintOptions(command: Command, hasPartitions = false): Command {
  return command.addOption(formatOption(hasPartitions)).addOption(rawOption())
}
