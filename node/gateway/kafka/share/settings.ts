/** The configs of a share group. A config of the group overrides the brokers' config, which overrides the default. */
import { limits } from '../../../base/limits.ts'
import type { Position } from '../../../broker/log-groups.ts'
import { configOf } from '../configs.ts'
import { fail } from '../errors.ts'
import { durationIn, groupConfigs } from '../options.ts'
import type { Session } from '../session.ts'
import { brokerConfigOf } from '../shared-configs.ts'

export interface ShareSettings {
  /** Where the group starts in a partition that it has never read. */
  readonly start: Position
  readonly lockMs: number
  readonly deliveriesMax: number
  /** For all members together, in one partition. */
  readonly locksMax: number
  readonly readsUncommitted: boolean
  readonly mayRenew: boolean
}

export function shareSettingsOf(session: Session, group: string): ShareSettings {
  const { broker, scope } = session
  const textOf = (name: string) =>
    broker.parameters.get('kafkaGroup', scope.namespace, group, name) ??
    brokerConfigOf(session, `group.${name}`) ??
    configOf(groupConfigs, name).initial
  const reset = textOf('share.auto.offset.reset')
  return {
    start: reset === 'earliest' || reset === 'latest' ? reset : { time: scope.clock.now() - (durationIn(reset) ?? 0) },
    lockMs: Number(textOf('share.record.lock.duration.ms')),
    deliveriesMax: Number(textOf('share.delivery.count.limit')),
    locksMax: Number(textOf('share.partition.max.record.locks')),
    readsUncommitted: textOf('share.isolation.level') === 'read_uncommitted',
    mayRenew: textOf('share.renew.acknowledge.enable') === 'true',
  }
}

/** Checks the permission to use a share group, whose name must also fit the name of a shared group. */
export function requireShareGroup({ coordinator }: Session, group: string): void {
  coordinator.require('group', group, 'read')
  if (group.length > limits.logSubscriptionCharsMax)
    fail('INVALID_GROUP_ID', `The id of a share group has at most ${limits.logSubscriptionCharsMax} characters.`)
}
