/**
 * Writes `node/gateway/kafka/apis.ts` from the message definitions that Kafka publishes in its `kafka-clients` jar:
 *
 *   unzip -j kafka-clients-4.3.2.jar 'common/message/*' -d definitions
 *   node test/gateway/kafka/generate.ts definitions && npm run format
 */
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'

const served =
  `Produce Fetch ListOffsets Metadata OffsetCommit OffsetFetch FindCoordinator JoinGroup Heartbeat LeaveGroup
  SyncGroup DescribeGroups ListGroups SaslHandshake ApiVersions CreateTopics DeleteTopics DeleteRecords InitProducerId
  AddPartitionsToTxn AddOffsetsToTxn EndTxn TxnOffsetCommit DescribeAcls CreateAcls DeleteAcls DescribeConfigs
  AlterConfigs SaslAuthenticate CreatePartitions DeleteGroups IncrementalAlterConfigs ListPartitionReassignments
  OffsetDelete DescribeCluster DescribeProducers DescribeTransactions ListTransactions ConsumerGroupHeartbeat
  ConsumerGroupDescribe DescribeTopicPartitions DescribeLogDirs AlterReplicaLogDirs ElectLeaders DescribeQuorum
  DescribeUserScramCredentials AlterUserScramCredentials ListConfigResources AlterPartitionReassignments
  DescribeClientQuotas AlterClientQuotas ShareGroupHeartbeat ShareGroupDescribe ShareFetch ShareAcknowledge
  DescribeShareGroupOffsets AlterShareGroupOffsets DeleteShareGroupOffsets WriteTxnMarkers
  UpdateFeatures CreateDelegationToken RenewDelegationToken ExpireDelegationToken DescribeDelegationToken
  UnregisterBroker AddRaftVoter RemoveRaftVoter StreamsGroupDescribe`.split(/\s+/)
/** Only brokers send the later versions of the first request. Those of the others replace topic names with ids. */
const versionMax: Record<string, number> = { AddPartitionsToTxn: 3, OffsetCommit: 9, OffsetFetch: 9 }

const read = (name: string) =>
  JSON.parse(readFileSync(join(process.argv[2] ?? '.', `${name}.json`), 'utf8').replace(/^\s*\/\/.*$/gm, ''))
const camel = (name: string) => name[0]?.toLowerCase() + name.slice(1)

function rangeOf(versions: string): [number, number] {
  const [from = '', to = from] = versions.replace('+', '-Infinity').split('-')
  return [Number(from), Number(to)]
}

function structOf(fields, common, [min, max]: [number, number]): object {
  const entries = fields.flatMap((field) => {
    const [from, to] = rangeOf(field.versions)
    if (from > max || to < min) return []
    const inner = field.fields ?? common.find(({ name }) => name === field.type.replace('[]', ''))?.fields
    const type =
      inner === undefined ? field.type.replace('records', 'bytes') : field.type.startsWith('[]') ? '[]' : '{}'
    const [nullFrom] = rangeOf(field.nullableVersions ?? 'Infinity')
    const given = String(field.default ?? '').toLowerCase()
    const spec = [
      nullFrom <= max ? `${type}?` : type,
      from > min && `from=${from}`,
      to < max && `to=${to}`,
      nullFrom <= max && nullFrom > Math.max(from, min) && `null=${nullFrom}`,
      field.tag !== undefined && `tag=${field.tag}`,
      !['', '0', 'false'].includes(given) && `default=${given.startsWith('0x') ? Number(given) : given}`,
    ]
    const text = spec.filter(Boolean).join(' ')
    return [[camel(field.name), inner === undefined ? text : [text, structOf(inner, common, [min, max])]]]
  })
  return Object.fromEntries(entries)
}

const apis = served.map((name) => {
  const [request, response] = [read(`${name}Request`), read(`${name}Response`)]
  const [min, last] = rangeOf(request.validVersions)
  const max = versionMax[name] ?? last - Number(request.latestVersionUnstable === true)
  const flexible = request.flexibleVersions === 'none' ? max + 1 : rangeOf(request.flexibleVersions)[0]
  const structs = [request, response].map(({ fields, commonStructs = [] }) =>
    structOf(fields, commonStructs, [min, max]),
  )
  return [camel(name), { key: request.apiKey, min, max, flexible, request: structs[0], response: structs[1] }]
})

writeFileSync(
  join(import.meta.dirname, '../../../node/gateway/kafka/apis.ts'),
  `/**
 * The fields of Kafka's requests and responses. \`test/gateway/kafka/generate.ts\` generates this file from the message
 * definitions of Apache Kafka 4.3.2 (Apache License 2.0). \`codec.ts\` explains the notation.
 */
export const apis = ${JSON.stringify(Object.fromEntries(apis))} as const\n`,
)
