/** Tells discovery which cluster's data a peer holds, so that the clusters of one account do not merge by chance. */
import type { TopicName } from '../../base/types.ts'
import { memberKinds } from '../../cluster/members/entries.ts'
import type { Separation } from '../../network/host/discovery.ts'
import type { Assembly, Modules } from './assembly.ts'

/** Returns undefined unless the peer uses the default secret. A secret that the user gave names one cluster. */
export function separationOf({ options, events }: Assembly, modules: Modules): Separation | undefined {
  const { gate, host, members, store, entries, placement } = modules
  if (!gate?.isDefault) return undefined
  const isSetting = (name: string) => !memberKinds.some(({ prefix }) => name.startsWith(prefix))
  // A subscriber alone creates an empty topic.
  const hasRecords = (topic: TopicName) => !topic.startsWith('$') && placement.openedLog(topic)?.isEmpty !== true
  const holdsData = () => store.topics().some(hasRecords) || entries.names('').some(isSetting)
  return {
    hasJoin: options.join.length + options.names.length > 0,
    members() {
      const peers = members.entries.peers()
      return peers.some((peer) => peer !== host.id) || holdsData() ? peers : []
    },
    onApart(peer, [address]) {
      const how = address === undefined ? 'restart it with --join' : `restart this peer with --join ${address}`
      const reason = `Peer ${peer} runs on this machine with the data of a separate cluster, so the two stay apart. To merge the clusters, ${how}.`
      return events.warn({ type: 'cluster-apart', peer, reason })
    },
  }
}
