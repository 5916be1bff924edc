/** The table of requests that a client may send after its login, and the versions that the peer advertises. */
import { absentHandlers } from './absent.ts'
import { aclHandlers } from './acls.ts'
import { apis as kafkaApis } from './apis.ts'
import type { ApiName, Response } from './codec.ts'
import { configAdminHandlers } from './config-admin.ts'
import { featureHandlers, features } from './features.ts'
import { fetchHandlers } from './fetch.ts'
import { groupAdminHandlers } from './group-admin.ts'
import { groupHandlers } from './groups.ts'
import { importHandlers } from './imports.ts'
import { markerHandlers } from './markers.ts'
import { metadataHandlers } from './metadata.ts'
import { offsetHandlers } from './offsets.ts'
import { apis } from './own-apis.ts'
import { produceHandlers } from './produce.ts'
import { reassignmentHandlers } from './reassignments.ts'
import { replicaAdminHandlers } from './replica-admin.ts'
import { scramHandlers } from './scram-admin.ts'
import type { Handlers } from './session.ts'
import { shareAdminHandlers } from './share/admin.ts'
import { shareFetchHandlers } from './share/fetch.ts'
import { shareGroupHandlers } from './share/groups.ts'
import { topicAdminHandlers } from './topic-admin.ts'
import { transactionHandlers } from './transactions.ts'

export type SessionApi = Exclude<ApiName, 'apiVersions' | 'saslHandshake' | 'saslAuthenticate'>

export const handlers: Handlers<SessionApi> = {
  ...metadataHandlers,
  ...produceHandlers,
  ...fetchHandlers,
  ...groupHandlers,
  ...offsetHandlers,
  ...transactionHandlers,
  ...markerHandlers,
  ...groupAdminHandlers,
  ...topicAdminHandlers,
  ...configAdminHandlers,
  ...aclHandlers,
  ...scramHandlers,
  ...replicaAdminHandlers,
  ...reassignmentHandlers,
  ...shareGroupHandlers,
  ...shareFetchHandlers,
  ...shareAdminHandlers,
  ...featureHandlers,
  ...absentHandlers,
  ...importHandlers,
}

export const apiNames: ReadonlyMap<number, ApiName> = new Map(
  Object.entries(apis).map(([name, { key }]) => [key, name as ApiName]),
)

export const versions: Response<'apiVersions'> = {
  // Like Kafka, advertise `Produce` from version 0. Otherwise librdkafka turns compression off. No client that can read
  // from a peer sends those versions.
  apiKeys: Object.values(kafkaApis).map(({ key, min, max }) => ({
    apiKey: key,
    minVersion: key === apis.produce.key ? 0 : min,
    maxVersion: max,
  })),
  supportedFeatures: features.map(({ name, level }) => ({ name, minVersion: 1, maxVersion: level })),
  finalizedFeaturesEpoch: 1,
  finalizedFeatures: features.map(({ name, level }) => ({ name, minVersionLevel: level, maxVersionLevel: level })),
}
