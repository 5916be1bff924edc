/** The part of `member.ts` that uses ordered logs and an exchange, which release a641435 does not have. */
import { setTimeout as sleep } from 'node:timers/promises'
import type { Peer } from '../../node/index.ts'
import type { MemberLine } from './member.ts'

/** One log is created by an old peer, and the other by a new peer while the other peers are still old. */
export const logNames = ['old-log', 'new-log'] as const
export type LogName = (typeof logNames)[number]

export interface MemberTools {
  say(type: MemberLine['type'], of: MemberLine['of'], value: string): void
  /** Sends values until the member is told to be quiet. */
  publish(of: MemberLine['of'], send: (value: string) => Promise<unknown>): Promise<void>
  isQuiet(): boolean
}

/** Appends to a log as soon as it exists, and prints all its records with their offsets. Resolves when quiet. */
export async function useLog(peer: Peer, name: LogName, { say, publish, isQuiet }: MemberTools): Promise<void> {
  while (!(await peer.logs()).some((log) => log.name === name)) {
    if (isQuiet()) return
    await sleep(100)
  }
  const log = peer.log<string>(name)
  const read = async () => {
    for await (const { offset, value } of log.read({ from: 'earliest' })) say('heard', name, `${offset} ${value}`)
  }
  read().catch((error) => say('failed', name, `read: ${error}`))
  await publish(name, async (value) => say('placed', name, `${(await log.append(value)).offset} ${value}`))
}

/** Returns a function that sends a job to the queue `jobs` through an exchange. */
export async function routeToJobs(peer: Peer): Promise<(value: string) => Promise<unknown>> {
  const exchange = await peer.exchange<string>('work', { type: 'direct' })
  await peer.queue('jobs').bind('work', { route: 'job' })
  return (value) => exchange.publish(value, { route: 'job', mandatory: true })
}
