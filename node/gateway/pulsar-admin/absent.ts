/** Says why a path of Pulsar's admin API has no meaning here. */

const reasons: readonly [path: RegExp, reason: string][] = [
  [/^(functions?|sources?|sinks?|packages|worker|worker-stats)\b/, 'Grapevine runs no functions or connectors.'],
  [/^(bookies|bookie)\b/, 'There is no BookKeeper: the peers store the topics.'],
  [/^clusters\b/, 'There is one cluster, and it has no isolation policies. Use `grapevine link` to connect clusters.'],
  [
    /^(brokers|broker-stats|proxy-stats)\b/,
    'Each peer has its own options and metrics. Use `grapevine status` and /metrics.',
  ],
  [/^(resourcegroups|resource-quotas)\b|\/resourcegroup\//, 'Use the quotas of a namespace or a tenant.'],
  [
    /^transactions\b/,
    'The transactions of all protocols share one coordinator, which has no ledgers or buffers to show.',
  ],
  [/\/0x[\da-f]+_0x[\da-f]+\b|\/bundle$|\/antiAffinity\//, 'There are no bundles: every peer serves every topic.'],
  [/\/(internal-info|metadata)$/, 'There are no ledgers to describe.'],
  [
    /\/permissions\/[^/]+\/[^/]+$/,
    'Permissions name topics, not subscriptions. Use the `Prefix` mode of subscriptionAuthMode.',
  ],
  [/^namespaces\/[^/]+\/standalone$/, 'The names of namespaces have no cluster.'],
  [/\/offload$/, 'There is no tiered storage.'],
]

export function whyAbsent(method: string | undefined, path: string): string {
  const rest = path.replace(/^\/((admin|lookup)\/(v\d\/)?)?/, '')
  const request = `${method} ${path.slice(0, 300)}`
  const [, reason] = reasons.find(([pattern]) => pattern.test(rest)) ?? []
  return reason === undefined ? `Grapevine does not support ${request}` : `${request} has no meaning here. ${reason}`
}
