import { type Command, InvalidArgumentError, Option } from 'commander'
import { GrapevineError, type LogSettings, type LogStatus, type StartPosition } from '../../node/index.ts'
import { atLeastOne, count, folder, header, knownFolder, period, start } from '../argument.ts'
import { mayDelete } from '../confirm.ts'
import { printConcurrency } from '../consume/run.ts'
import { append } from '../log/append.ts'
import { consume } from '../log/consume.ts'
import { dead, redrive, removeGroup, seek, showGroup } from '../log/group.ts'
import { read } from '../log/read.ts'
import { recover } from '../log/recover.ts'
import { addSet } from '../log/set.ts'
import { addPlaceOptions, type PlaceOptions, withPeer } from '../open.ts'
import { countOf, note, peerText, table, write, writeJson } from '../output.ts'
import { addSourceOptions } from '../source.ts'
import { argumentOf } from '../text.ts'

export function addLog(program: Command): void {
  const log = program.command('log').description('Keep ordered logs, which all peers read with the same offsets.')
  const verb = (name: string, description: string, dir = knownFolder) =>
    addPlaceOptions(log.command(name).description(description), dir)

  verb('create', 'Create a log, unless it exists.')
    .argument('<log>')
    .option('--partitions <n>', 'how many partitions, each with an order of its own (default: 1)', atLeastOne)
    .addOption(
      new Option('--replicas <n>', 'how many peers vote on each partition: 1, 3 or 5 (default: 3)').argParser(
        atLeastOne,
      ),
    )
    .action(create)
  addSet(verb('set', 'Change how long records of a log stay, on all peers. `none` removes a limit.'))
  addSourceOptions(verb('append', 'Append values, what is in a file, or the lines of stdin as they come.', folder))
    .argument('<log>')
    .argument('[values...]')
    .option('--key <key>', 'the key of every record', argumentOf)
    .option('--header <name=value>', 'a header of every record; may be repeated', header)
    .option('--partition <n>', 'where to append (default: by the key, else anywhere)', count)
    .option(
      '--expect <offset>',
      'only if this is the last record of the key or partition; none: if there is none',
      last,
    )
    .option('--timeout <duration>', 'how long to wait for a majority (default: 30s)', period)
    .action(append)
  verb('read', 'Print the records of a log, one value per line.', folder)
    .argument('<log>')
    .option('--from <start>', 'earliest, latest, how long ago (10m), or a date (default: latest)', start)
    .addOption(new Option('--offset <n>', 'begin at this offset').argParser(count).conflicts('from'))
    .option('--partition <n>', 'only this partition', count)
    .addOption(
      new Option('--key <key>', 'only the newest record with this key')
        .argParser(argumentOf)
        .conflicts(['from', 'offset', 'partition', 'count', 'idle']),
    )
    .option('--linearizable', 'with --key: ask a majority, so that no append on any peer is missed')
    .option('--count <n>', 'end after this many records', atLeastOne)
    .option('--idle <duration>', 'end when no record came for so long', period)
    .action(read)
  verb(
    'consume',
    'Share the records of a log with the other members of a group: print them, or run a command for each.',
  )
    .argument('<log>')
    .argument('<group>')
    .option(
      '--from <start>',
      'where a new group begins: earliest, latest, how long ago (10m), or a date (default: latest)',
      start,
    )
    .option(
      '--exec <command>',
      'run this in a shell for each record, with the value on stdin and GRAPEVINE_TOPIC, _GROUP, _ID, _KEY, _TIME, _ATTEMPT and _FENCING_TOKEN set; exit 0 acknowledges, all else hands the record out again, later each time',
    )
    .option(
      '--concurrency <n>',
      `records at once, and commands at once (default: 1, without --exec ${printConcurrency})`,
      atLeastOne,
    )
    .option(
      '--max-receives <n>',
      'after so many times a record goes to the dead letters, 0 for never (default: 5)',
      count,
    )
    .option('--dead-letter <topic>', 'the topic for dead letters (default: <log>.dead)')
    .option('--lease-ms <n>', 'how long this member may be silent before others take over (default: 5000)', atLeastOne)
    .option('--count <n>', 'end after so many records are acknowledged or refused', atLeastOne)
    .option('--idle <duration>', 'end when no record came for so long (default: go on until Ctrl-C)', period)
    .action(consume)
  verb('seek', 'Move a group: its members get again what was appended from there on, and nothing before.')
    .argument('<log>')
    .argument('<group>')
    .argument('<to>', 'an offset, earliest, latest, how long ago (10m), or a date', place)
    .option('--partition <n>', 'only in this partition', count)
    .action(seek)
  const onDead = (name: string, about: string) =>
    verb(name, about)
      .argument('<log>')
      .argument('<group>')
      .option('--max <n>', 'at most so many', atLeastOne)
      .option('--dead-letter <topic>', 'the topic for dead letters (default: <log>.dead)')
  onDead('dead', 'Print the dead letters of a group without taking them.').action(dead)
  onDead('redrive', 'Let a group have its dead letters again. Nobody else who reads the log does.').action(redrive)
  verb('status', 'List all logs, or show the partitions of one.')
    .argument('[log]')
    .option('--group <name>', 'how far this group is in each partition')
    .action(status)
  verb('recover', 'Continue logs whose voters are mostly gone for good, from the best surviving copy.')
    .argument('[log]', 'default: all logs that need it')
    .option('--yes', 'do not ask, although confirmed records may be lost')
    .action(recover)
  verb('delete', 'Delete a log on all peers.')
    .argument('<log>')
    .option('--group <name>', 'only this group, with its progress')
    .option('--yes', 'do not ask, even if it has records or consumers')
    .action(remove)
}

function place(text: string): StartPosition {
  return /^\d+$/.test(text) ? count(text) : start(text)
}

function last(text: string): number | 'none' {
  if (text === 'none') return text
  if (/^\d+$/.test(text)) return count(text)
  throw new InvalidArgumentError('Give the offset of a record, or none.')
}

async function create(name: string, options: PlaceOptions & Partial<LogSettings>): Promise<void> {
  const { partitions, replicas } = options
  await withPeer(options, async ({ peer, kind }) => {
    if (kind !== 'running') {
      const sentence = 'no peer runs here, and a log needs one that stays: start one with `grapevine up`'
      throw new GrapevineError('ApiFailed', sentence, { status: 0 })
    }
    await peer.log(name, { partitions, replicas }).create()
    const created = (await peer.logs()).find((log) => log.name === name)
    if (options.json) await writeJson(created)
  })
  if (!options.json) note(`log ${name} is there`)
}

async function status(name: string | undefined, options: PlaceOptions & { group?: string }): Promise<void> {
  if (name !== undefined && options.group !== undefined) return showGroup(name, options.group, options)
  await withPeer(options, async ({ peer }) => {
    if (name !== undefined) {
      const state = await peer.log(name).status()
      if (options.json) return writeJson(state)
      await write(tableOf(state))
      if (state.groups.length > 0) note(`groups: ${state.groups.join(', ')}`)
      return
    }
    const logs = await peer.logs()
    if (options.json) return writeJson(logs)
    const rows = logs.map(({ name, partitions, replicas, isReadOnly }) => [
      name,
      String(partitions),
      String(replicas),
      isReadOnly ? 'can only be read' : '',
    ])
    await write(table(['LOG', 'PARTITIONS', 'REPLICAS', ''], rows))
  })
}

function tableOf({ state }: LogStatus): string {
  const rows = state.map(({ partition, leader, voters, copies, end }) => [
    String(partition),
    leader === undefined ? '-' : peerText({ id: leader }),
    voters.map(({ peer, isThere }) => `${peerText({ id: peer })}${isThere ? '' : ' (away)'}`).join(', '),
    String(copies.filter((copy) => copy.end >= end).length || '-'),
    String(end),
  ])
  return table(['PARTITION', 'LEADER', 'VOTERS', 'COPIES', 'RECORDS'], rows)
}

async function remove(name: string, options: PlaceOptions & { group?: string; yes?: boolean }): Promise<void> {
  if (options.group !== undefined) return removeGroup(name, options.group, options)
  const isDeleted = await withPeer(options, async ({ peer }, stop) => {
    const log = peer.log(name)
    const records = (await log.status()).state.reduce((sum, { end }) => sum + end, 0)
    const reasons = records === 0 ? [] : [`log ${name} has ${countOf(records, 'record')}`]
    if (!(await mayDelete({ reasons, yes: options.yes, stop }))) return false
    await log.delete()
    return true
  })
  if (!isDeleted) return
  if (options.json) await writeJson({ deleted: name })
  else note(`deleted log ${name}`)
}
