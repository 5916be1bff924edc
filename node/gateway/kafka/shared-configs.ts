/** Stores the configs of brokers and groups. Each config is one parameter of the connection's namespace. */
import { limits } from '../../base/limits.ts'
import type { NewLog } from '../../broker/logs.ts'
import { anybody } from '../../broker/permissions.ts'
import {
  type Configs,
  type ConfigTable,
  configsOf,
  consistent,
  defaultsOf,
  keepingUnlimited,
  settingsOf,
} from './configs.ts'
import { brokerConfigs, groupConfigs } from './options.ts'
import type { Session } from './session.ts'

type Place = readonly [kind: 'kafkaBroker' | 'kafkaGroup', ...names: string[]]

export function brokerConfigOf({ broker, scope }: Session, name: string): string | undefined {
  return broker.parameters.get('kafkaBroker', scope.namespace, name)
}

export function brokerLimitOf(session: Session, name: string, otherwise: number): number {
  return Number(brokerConfigOf(session, name) ?? otherwise)
}

export function brokerConfigsOf(session: Session): Configs {
  return read(session, brokerConfigs, ['kafkaBroker', session.scope.namespace])
}

export function groupConfigOf({ broker, scope }: Session, group: string, name: string): number | undefined {
  const text = broker.parameters.get('kafkaGroup', scope.namespace, group, name)
  return text === undefined ? undefined : Number(text)
}

export function groupConfigsOf(session: Session, group: string): Configs {
  return read(session, groupConfigs, ['kafkaGroup', session.scope.namespace, group])
}

export function alterGroupConfigs(session: Session, group: string, configs: Configs): Promise<unknown> {
  return write(session, ['kafkaGroup', session.scope.namespace, group], groupConfigsOf(session, group), configs)
}

/**
 * Also copies the defaults into the settings of each Kafka topic, where the leaders of its partitions find them even if
 * they serve no Kafka. Repeating a request that has failed completes the copies.
 */
export async function alterBrokerConfigs(session: Session, configs: Configs, isOnlyChecked: boolean): Promise<void> {
  const { broker, scope } = session
  consistent(settingsOf(new Map(), { defaults: defaultsOf(configs) }))
  if (isOnlyChecked) return
  await write(session, ['kafkaBroker', scope.namespace], brokerConfigsOf(session), configs)
  const logs = broker.enter(anybody, scope.namespace).logs.list()
  for (let at = 0; at < logs.length; at += limits.kafkaCreatingMax) {
    const defaults = defaultsOf(brokerConfigsOf(session))
    const outdated = logs
      .slice(at, at + limits.kafkaCreatingMax)
      .filter(({ settings }) => settings.properties !== undefined && !isSame(settings.defaults, defaults))
    await Promise.all(
      outdated.map((log) => {
        const { settings } = log
        return log.configure(keepingUnlimited(settingsOf(configsOf(settings), { ...settings, defaults }), settings))
      }),
    )
  }
}

/** Returns a new topic with these configs. A number of -1 stands for the brokers' default. */
export function newTopicOf(session: Session, configs: Configs, { partitions = -1, factor = -1 } = {}): NewLog {
  const defaultPartitions = brokerConfigOf(session, 'num.partitions') ?? session.cluster.options.defaultPartitions
  const copies = factor === -1 ? brokerLimitOf(session, 'default.replication.factor', 3) : factor
  return {
    partitions: partitions === -1 ? Number(defaultPartitions) : partitions,
    replicas: copies === 1 ? 1 : copies <= 3 ? 3 : 5,
    settings: settingsOf(configs, { defaults: defaultsOf(brokerConfigsOf(session)) }),
  }
}

function isSame(a: Record<string, string> = {}, b: Record<string, string> = {}): boolean {
  return Object.keys({ ...a, ...b }).every((name) => a[name] === b[name])
}

function read({ broker }: Session, table: ConfigTable, [kind, ...names]: Place): Configs {
  const configs = Object.keys(table.rows).flatMap((name) => {
    const value = broker.parameters.get(kind, ...names, name)
    return value === undefined ? [] : [[name, value] as const]
  })
  return new Map(configs)
}

function write({ broker }: Session, [kind, ...names]: Place, before: Configs, after: Configs): Promise<unknown> {
  const changed = [...new Set([...before.keys(), ...after.keys()])].filter(
    (name) => before.get(name) !== after.get(name),
  )
  return Promise.all(changed.map((name) => broker.parameters.set(kind, [...names, name], after.get(name))))
}
