/** Imports the settings of vhosts and the global parameters. An import never changes a setting that exists. */
import { isDeepStrictEqual } from 'node:util'
import { anybody } from '../../broker/permissions.ts'
import { AmqpError } from '../amqp091/errors.ts'
import type { Broker } from '../contract.ts'
import type { Definitions } from './definitions.ts'
import { globalParametersOf, isOfPlugin, type Setting, vhostSettingsIn } from './parameters.ts'
import type { Skipped } from './skipped.ts'
import type { Undo } from './undo.ts'

export class SettingsPlan {
  readonly skipped: Skipped[] = []
  readonly #broker: Broker
  readonly #settings: Setting[] = []

  constructor(broker: Broker) {
    this.#broker = broker
  }

  add(what: string, ...setting: Setting): void {
    const [kind, names, value] = setting
    const known = this.#broker.parameters.get(kind, ...names)
    if (known === undefined) this.#settings.push(setting)
    else if (!isDeepStrictEqual(known, value))
      this.skipped.push({ what, name: names.join(' '), reason: 'it already has a different value, which is kept' })
  }

  async apply(undo: Undo): Promise<void> {
    const { parameters } = this.#broker
    for (const [kind, names, value] of this.#settings) {
      undo.add(() => parameters.set(kind, names))
      await parameters.set(kind, names, value)
    }
  }
}

export function planSettings(broker: Broker, { others }: Definitions): SettingsPlan {
  const plan = new SettingsPlan(broker)
  for (const { list, entry } of others) {
    const name = String(entry.name)
    if (list === 'vhosts') addVhost(plan, broker, name, { ...entry, ...Object(entry.metadata) })
    if (list !== 'global_parameters' || globalParametersOf(broker).some((each) => isDeepStrictEqual(each, entry)))
      continue
    if (name === 'internal_cluster_id' || isOfPlugin(name))
      plan.skipped.push({ what: 'global parameter', name, reason: 'it applies only to a RabbitMQ cluster' })
    else plan.add('global parameter', 'global', [name], entry.value)
  }
  return plan
}

function addVhost(plan: SettingsPlan, broker: Broker, name: string, given: Record<string, unknown>): void {
  try {
    for (const [field, value] of vhostSettingsIn(given, broker.enter(anybody, name)))
      if (value !== undefined) plan.add('vhost setting', 'vhost', [name, field], value)
  } catch (error) {
    if (!(error instanceof AmqpError)) throw error
    plan.skipped.push({ what: 'vhost setting', name, reason: error.message })
  }
}
