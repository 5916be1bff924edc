import { GrapevineError, type GroupPosition, type LogGroupOptions, limits } from '../../node/index.ts'
import { findsOthers } from '../connect/open.ts'
import { type ConsumerArguments, runConsumer } from '../consume/run.ts'

export interface LogConsumeArguments extends ConsumerArguments {
  group?: string
  from?: GroupPosition
  maxReceives?: number
  deadLetter?: string
  leaseMs?: number
  mode?: LogGroupOptions['mode']
}

export async function consume(name: string, given: string | undefined, options: LogConsumeArguments): Promise<void> {
  const group = given ?? options.group
  if (group === undefined || group !== (options.group ?? group))
    throw new GrapevineError('InvalidOption', 'name one group, after the log or with --group', { option: 'group' })
  const { from, mode, maxReceives, deadLetter, leaseMs = limits.groupLeaseMs } = options
  const asked: LogGroupOptions = {
    leaseMs,
    ...(mode !== undefined && { mode }),
    ...(from !== undefined && { from }),
    ...(maxReceives !== undefined && { maxReceives }),
    ...(deadLetter !== undefined && { deadLetter }),
  }
  await runConsumer({ what: `log ${name}`, group }, options, async (opened, stop) => {
    // A temporary peer first has to learn of the log from another peer.
    await findsOthers(opened, stop)
    return opened.peer.log<Uint8Array>(name, { codec: 'bytes' }).group(group, asked)
  })
}
