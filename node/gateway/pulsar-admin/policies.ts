/** The routes that read, set and remove the policies of namespaces and persistent topics. */
import type { LogStoredSettings as Settings } from '../../broker/logs.ts'
import { anybody } from '../../broker/permissions.ts'
import { administeredNamespace, type Call, type Routes, refuse, textOf } from './call.ts'
import { cluster, type PolicyName, type PolicyOption, policies } from './options.ts'
import { hintStore, type Level, propertiesOf, type Store, stores } from './policy-stores.ts'
import { logIn } from './topics.ts'

interface Target {
  /** Read this right before `store`, so that the change does not undo another. */
  settings(): Settings
  /** What applies in place of a policy that the target lacks, in order. */
  readonly fallbacks: readonly Settings[]
  store(settings: Settings): Promise<void>
}

const prefixes = { namespace: 'namespaces/*/*', topic: 'persistent/*/*/*' }
const oneBundle = { boundaries: ['0x00000000', '0xffffffff'], numBundles: 1 }
/** What a namespace reports for the policies that cannot be changed. */
const fixed: Partial<Record<PolicyName, unknown>> = {
  replication: [cluster],
  allowedClusters: [cluster],
  bundles: oneBundle,
  offloadThreshold: -1,
  offloadThresholdInSeconds: -1,
}
/** Pulsar reports the default of these policies where they are not set. */
const neverNull: readonly PolicyName[] = [
  'subscriptionTypesEnabled',
  'subscriptionAuthMode',
  'encryptionRequired',
  'maxTopicsPerNamespace',
]

export const policyRows = Object.entries(policies.rows) as [PolicyName, PolicyOption][]

async function targetOf(call: Call, level: Level): Promise<Target> {
  if (level === 'namespace') {
    const { logs } = call.broker.enter(anybody, await administeredNamespace(call))
    return { settings: () => logs.defaults, fallbacks: [], store: (settings) => logs.setDefaults(settings) }
  }
  const { scope, log } = await logIn(call, 'persistent')
  const fallbacks = [scope.logs.defaults, log.settings.inherits ?? {}]
  return { settings: () => log.settings, fallbacks, store: (settings) => log.configure(settings) }
}

/** Returns undefined for a policy that is refused, or that another file serves. */
function storeOf(name: PolicyName): Store | undefined {
  const isHint = policies.rows[name].treatment === 'harmless' && !(name in fixed)
  return isHint ? hintStore(name) : (stores[name] as Store | undefined)
}

export function namespacePolicyOf(name: PolicyName, settings: Settings): unknown {
  const store = storeOf(name)
  return fixed[name] ?? store?.get(settings) ?? (neverNull.includes(name) ? store?.usual : undefined)
}

/** Returns the parsed value, or refuses it. */
export function checkPolicy(name: PolicyName, value: unknown, status: number): unknown {
  const { treatment, note, shape, isNeutral }: PolicyOption = policies.rows[name]
  if (value === undefined || isNeutral?.(value)) return value
  return treatment === 'refused' ? refuse(status, `The policy ${name} is not supported. ${note}`) : shape.parse(value)
}

function routesOf(level: Level, name: PolicyName, path: string, method: string): Routes {
  const store = storeOf(name)
  const change = async (call: Call, given: unknown) => {
    const target = await targetOf(call, level)
    const value = checkPolicy(name, given, 501)
    await call.broker.view.current()
    if (store !== undefined) await target.store(store.set(target.settings(), value, level, call.options))
  }
  const get = async (call: Call) => {
    const { settings, fallbacks } = await targetOf(call, level)
    if (level === 'namespace') return namespacePolicyOf(name, settings())
    if (!call.options.applied || name === 'properties') return store?.get(settings())
    const values = [settings(), ...fallbacks].map((each) => store?.get(each))
    if (name === 'backlogQuota') return Object.assign({}, ...values.reverse())
    return values.find((value) => value !== undefined) ?? store?.usual ?? fixed[name]
  }
  const pattern = `${prefixes[level]}/${path}`
  return {
    [`GET ${pattern}${name === 'backlogQuota' ? 'Map' : ''}`]: get,
    // The time to live of a topic is the only value that clients send in the query.
    [`${method} ${pattern}`]: (call) =>
      change(
        call,
        name === 'messageTTL'
          ? (call.options.messageTTL ?? call.body)
          : name === 'properties'
            ? (call.body ?? {})
            : call.body,
      ),
    [`DELETE ${pattern}`]: (call) => change(call, undefined),
  }
}

const generated: Routes = Object.assign(
  {},
  ...policyRows.flatMap(([name, { treatment, topic, method = 'POST' }]) => {
    if (treatment === 'honoured' && storeOf(name) === undefined) return []
    const onTopic = name === 'compactionThreshold' ? 'POST' : method
    return [
      topic === 'only' ? {} : routesOf('namespace', name, name, method),
      topic === undefined ? {} : routesOf('topic', name, topic === 'only' ? name : topic, onTopic),
    ]
  }),
)

async function propertyIn(call: Call): Promise<unknown> {
  const properties = propertiesOf((await targetOf(call, 'namespace')).settings())
  return Object.entries(properties).find(([key]) => key === call.names[2])?.[1]
}

export const policyRoutes: Routes = {
  ...generated,
  'DELETE namespaces/*/*/removeOffloadPolicies': (call) => generated['DELETE namespaces/*/*/offloadPolicies']?.(call),
  // pulsar-admin fails on an empty answer to these two.
  'GET persistent/*/*/*/shadowTopics': async (call) =>
    (await generated['GET persistent/*/*/*/shadowTopics']?.(call)) ?? [],
  'GET namespaces/*/*/dispatcherPauseOnAckStatePersistent': async (call) =>
    (await generated['GET namespaces/*/*/dispatcherPauseOnAckStatePersistent']?.(call)) ?? false,
  'GET namespaces/*/*/property/*': async (call) => textOf(await propertyIn(call)),
  'PUT namespaces/*/*/property/*/*': (call) =>
    generated['PUT namespaces/*/*/properties']?.({ ...call, body: { [call.names[2] as string]: call.names[3] } }),
  'DELETE namespaces/*/*/property/*': async (call) => {
    const value = await propertyIn(call)
    await generated['DELETE namespaces/*/*/properties']?.({ ...call, options: { key: call.names[2] as string } })
    return textOf(value)
  },
}
