/** Passes each message of `/grapevine/log/1` to the part that handles it. */

import { limits } from '../../../base/limits.ts'
import type { TopicName } from '../../../base/types.ts'
import { WireError } from '../../../base/wire/error.ts'
import { isLogTopic } from '../../../base/wire/topic.ts'
import { peerOf, type ReplicaId } from '../consensus/replica-id.ts'
import type { ReplicatedLogs } from '../replicated-logs.ts'
import type { AppendOutcome, LogMessage } from './message.ts'
import { appendOf } from './requests.ts'

export function dispatch(logs: ReplicatedLogs, from: ReplicaId, topic: TopicName, message: LogMessage): void {
  if (!isLogTopic(topic)) throw new WireError('not a partition of a log')
  logs.friends.keep(peerOf(from))
  const partition = logs.partition(topic)
  if (partition !== undefined && message.type !== 'ask' && message.type !== 'call')
    logs.replicas.pacing.onNews(partition)
  switch (message.type) {
    case 'copy':
      logs.replicas.use(topic, 2 * limits.logShedMs)
      if (partition === undefined && logs.entries.ofTopic(topic) !== undefined) logs.replicas.openInBackground(topic)
      return
    case 'call':
      logs.calls.onCall(from, topic, message)
      return
    case 'called':
      logs.calls.onCalled(from, message)
      return
    case 'append':
    case 'blocks': {
      const append = appendOf(message.request, message.type === 'blocks')
      const { publisher } = append
      const answer = (outcomes: AppendOutcome[]) =>
        void logs.remotes?.send(from, topic, { type: 'appended', publisher, outcomes })
      const isTaken = partition !== undefined && logs.hooks.append(partition, append, answer, from)
      if (!isTaken) logs.leaders.sendView(from, topic)
      return
    }
    case 'appended':
      logs.appenders.get(topic)?.get(message.publisher)?.onOutcomes(message.outcomes)
      return
    case 'register':
    case 'registered':
      logs.registers.onMessage(from, topic, message)
      return
    case 'ask':
      logs.leaders.sendView(from, topic)
      return
    case 'leads':
      logs.leaders.onLeader(topic, from, message)
      return
    case 'held':
      // Only leaders receive `held`. If the partition is not open, this peer has restarted since it was the leader,
      // and loading its log may take a long time. Tell the sender now that our term is over, so that an election can
      // start.
      if (partition === undefined) logs.remotes?.send(from, topic, { type: 'over', term: message.held.term })
      else partition.onMessage(from, message)
      return
    default:
      partition?.onMessage(from, message)
  }
}
