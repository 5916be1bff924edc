/** The options and table rows for the quota of a namespace or tenant. */
import type { Command } from 'commander'
import type { Quota } from '../../node/index.ts'
import { byteText } from '../output.ts'
import { count, size } from './argument.ts'
import { orNone } from './keeping.ts'

export interface QuotaOptions<T> {
  maxQueues?: T
  maxConnections?: T
  maxStorage?: T
  maxRate?: T
}

export function addQuotaOptions(command: Command, { takesNone = false } = {}): Command {
  const [number, bytes] = takesNone ? [orNone(count), orNone(size)] : [count, size]
  return command
    .option(
      '--max-queues <n>',
      'the maximum number of queues and plain topics. Commands with the token are not held to it',
      number,
    )
    .option('--max-connections <n>', 'the maximum number of client connections, on all peers together', number)
    .option('--max-storage <size>', 'refuse new messages while any peer stores this much, such as 10GB', bytes)
    .option('--max-rate <size>', 'how much clients may send to each peer per second, such as 5MB', bytes)
}

export function quotaIn<T>(options: QuotaOptions<T>): Record<keyof Quota, T | undefined> {
  const { maxQueues, maxConnections, maxStorage: maxStorageBytes, maxRate: maxBytesPerSecond } = options
  return { maxQueues, maxConnections, maxStorageBytes, maxBytesPerSecond }
}

export function quotaRows({ maxQueues, maxConnections, maxStorageBytes, maxBytesPerSecond }: Quota): string[][] {
  return [
    ['max queues', String(maxQueues ?? '-')],
    ['max connections', String(maxConnections ?? '-')],
    ...(maxStorageBytes === undefined ? [] : [['max storage', byteText(maxStorageBytes)]]),
    ...(maxBytesPerSecond === undefined ? [] : [['max rate', `${byteText(maxBytesPerSecond)}/s`]]),
  ]
}
