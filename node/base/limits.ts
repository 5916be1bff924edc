/**
 * Collects the limits of all modules. The comment on each limit says what the limit protects, and what happens when it
 * is reached. "Guess" marks a value that is not based on a measurement. If a limit pauses work or loses data, the peer
 * reports that to the user: see docs/operate/troubleshooting.md.
 */

import { amqp10Limits } from './limits/amqp10.ts'
import { commitLimits } from './limits/commit.ts'
import { coordinatorLimits } from './limits/coordinator.ts'
import { friendsLimits } from './limits/friends.ts'
import { gatewayLimits } from './limits/gateway.ts'
import { groupLimits } from './limits/group.ts'
import { hostLimits } from './limits/host.ts'
import { jmsLimits } from './limits/jms.ts'
import { kafkaLimits } from './limits/kafka.ts'
import { linkLimits } from './limits/link.ts'
import { logLimits } from './limits/log.ts'
import { membersLimits } from './limits/members.ts'
import { mqttLimits } from './limits/mqtt.ts'
import { presenceLimits } from './limits/presence.ts'
import { pulsarLimits } from './limits/pulsar.ts'
import { pushLimits } from './limits/push.ts'
import { queueLimits } from './limits/queue.ts'
import { relayLimits } from './limits/relay.ts'
import { schemaLimits } from './limits/schema.ts'
import { secretLimits } from './limits/secret.ts'
import { selectorLimits } from './limits/selector.ts'
import { snsLimits } from './limits/sns.ts'
import { stompLimits } from './limits/stomp.ts'
import { storeLimits } from './limits/store.ts'
import { subjectLimits } from './limits/subject.ts'
import { syncLimits } from './limits/sync.ts'
import { tenantLimits } from './limits/tenant.ts'
import { topicLimits } from './limits/topic.ts'

/** The limits, timeouts and defaults of a peer, by name. */
export const limits = {
  ...topicLimits,
  ...storeLimits,
  ...friendsLimits,
  ...presenceLimits,
  ...hostLimits,
  ...relayLimits,
  ...syncLimits,
  ...groupLimits,
  ...queueLimits,
  ...pushLimits,
  ...commitLimits,
  ...membersLimits,
  ...secretLimits,
  ...logLimits,
  ...linkLimits,
  ...coordinatorLimits,
  ...gatewayLimits,
  ...kafkaLimits,
  ...amqp10Limits,
  ...jmsLimits,
  ...mqttLimits,
  ...schemaLimits,
  ...selectorLimits,
  ...pulsarLimits,
  ...snsLimits,
  ...stompLimits,
  ...subjectLimits,
  ...tenantLimits,
} as const
