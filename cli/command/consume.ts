import type { Command } from 'commander'
import type { Group, GroupOptions } from '../../node/index.ts'
import { findsOthers, type Opened } from '../connect/open.ts'
import { addConsumerOptions, addGroupSettings, execVariables } from '../consume/options.ts'
import { type ConsumerArguments, type OpenedGroup, runConsumer } from '../consume/run.ts'
import { groupOptionsOf } from '../group/find.ts'
import { addPlaceOptions } from '../options/shared-options.ts'
import { countOf, paint, tell, tellIfUnexpected } from '../output.ts'
import { warnOfLog } from '../print/other-kind.ts'

interface ConsumeOptions extends ConsumerArguments, GroupOptions {
  group: string
}

export function addConsume(program: Command): void {
  const command = program
    .command('consume')
    .description(
      `Consume a topic as a member of a consumer group. Prints each record, or runs a command for it. The first member creates the group with the given settings. If a later member gives --max-receives, --dead-letter or --lease-ms, the new value applies to the whole group. A later member cannot change --type or --where, and need not repeat them. ${execVariables({ hasGroup: true })}`,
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

async function groupOf(
  opened: Opened,
  topic: string,
  options: ConsumeOptions,
  stop: AbortSignal,
): Promise<OpenedGroup> {
  // Another peer may know the settings of the group.
  await findsOthers(opened, stop)
  warnOfLog(opened.peer, topic, 'log consume', options.namespace).catch(tellIfUnexpected)
  const group = opened.peer.topic<Uint8Array>(topic, { codec: 'bytes' }).group(options.group, groupOptionsOf(options))
  await group.status()
  tellSkipped(group).catch(tellIfUnexpected)
  return group
}

/** Ends when the peer closes. */
async function tellSkipped(group: Group<Uint8Array>): Promise<void> {
  for await (const event of group.events()) {
    if (event.type !== 'skipped') continue
    const reason = `the retention of ${event.topic ?? group.topic} removed them before the group had acknowledged them`
    tell(`${paint('yellow', 'skipped')} ${countOf(event.count, 'record')}: ${reason}`)
  }
}
