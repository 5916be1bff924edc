import type { Command } from 'commander'
import { type GroupOptions, isError, limits } from '../../node/index.ts'
import { findsOthers, type Opened } from '../connect/open.ts'
import { addConsumerOptions, addGroupSettings, execVariables } from '../consume/options.ts'
import { type ConsumerArguments, type OpenedGroup, runConsumer } from '../consume/run.ts'
import { groupOptionsOf } from '../group/find.ts'
import { addPlaceOptions } from '../options/shared-options.ts'
import { tellIfUnexpected } from '../output.ts'
import { warnOfLog } from '../print/other-kind.ts'

interface ConsumeOptions extends ConsumerArguments, GroupOptions {
  group: string
}

export function addConsume(program: Command): void {
  const command = program
    .command('consume')
    .description(
      `Consume a topic as a member of a consumer group. Prints each record, or runs a command for it. The first member creates the group with the given settings. If a later member gives --max-receives or --dead-letter, the new value applies to the whole group. A later member cannot change --type, --lease-ms, --quorum or --where. ${execVariables({ hasGroup: true })}`,
    )
    .argument('<topic>', "a topic, or a pattern such as 'orders.*'")
    .requiredOption('--group <name>', 'the group to join. Each record is delivered to one member of the group')
  addPlaceOptions(addGroupSettings(addConsumerOptions(command))).action(consume)
}

async function consume(topic: string, options: ConsumeOptions): Promise<void> {
  await runConsumer({ what: topic, group: options.group }, options, (opened, signal) =>
    groupOf(opened, topic, options, signal),
  )
}

/** Opens the group with its existing settings. A given option that conflicts with them fails at the first use. */
async function groupOf(
  opened: Opened,
  topic: string,
  options: ConsumeOptions,
  stop: AbortSignal,
): Promise<OpenedGroup> {
  const { from, ...asked } = groupOptionsOf(options)
  const open = ({ leaseMs = limits.groupLeaseMs, ...settings }: GroupOptions) => {
    const all = { ...settings, leaseMs, from }
    return { group: opened.peer.topic<Uint8Array>(topic, { codec: 'bytes' }).group(options.group, all), leaseMs }
  }
  // Another peer may know the settings of the group.
  await findsOthers(opened, stop)
  warnOfLog(opened.peer, topic, 'log consume', options.namespace).catch(tellIfUnexpected)
  const fresh = open(asked)
  try {
    await fresh.group.status()
    return fresh
  } catch (error) {
    if (!isError(error, 'GroupConflict')) throw error
    const { type, leaseMs, quorum } = error.data.has
    return open({ type, leaseMs, quorum, ...asked })
  }
}
