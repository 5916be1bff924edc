/**
 * The fields of Kafka's requests and responses. `test/gateway/kafka/generate.ts` generates this file from the message
 * definitions of Apache Kafka 4.1.1 (Apache License 2.0). `codec.ts` explains the notation.
 */
export const apis = {
  produce: {
    key: 0,
    min: 3,
    max: 13,
    flexible: 9,
    request: {
      transactionalId: 'string? default=null',
      acks: 'int16',
      timeoutMs: 'int32',
      topicData: [
        '[]',
        { name: 'string to=12', topicId: 'uuid from=13', partitionData: ['[]', { index: 'int32', records: 'bytes?' }] },
      ],
    },
    response: {
      responses: [
        '[]',
        {
          name: 'string to=12',
          topicId: 'uuid from=13',
          partitionResponses: [
            '[]',
            {
              index: 'int32',
              errorCode: 'int16',
              baseOffset: 'int64',
              logAppendTimeMs: 'int64 default=-1',
              logStartOffset: 'int64 from=5 default=-1',
              recordErrors: [
                '[] from=8',
                { batchIndex: 'int32 from=8', batchIndexErrorMessage: 'string? from=8 default=null' },
              ],
              errorMessage: 'string? from=8 default=null',
              currentLeader: [
                '{} from=10 tag=0',
                { leaderId: 'int32 from=10 default=-1', leaderEpoch: 'int32 from=10 default=-1' },
              ],
            },
          ],
        },
      ],
      throttleTimeMs: 'int32',
      nodeEndpoints: [
        '[] from=10 tag=0',
        {
          nodeId: 'int32 from=10',
          host: 'string from=10',
          port: 'int32 from=10',
          rack: 'string? from=10 default=null',
        },
      ],
    },
  },
  fetch: {
    key: 1,
    min: 4,
    max: 18,
    flexible: 12,
    request: {
      clusterId: 'string? from=12 tag=0 default=null',
      replicaId: 'int32 to=14 default=-1',
      replicaState: [
        '{} from=15 tag=1',
        { replicaId: 'int32 from=15 default=-1', replicaEpoch: 'int64 from=15 default=-1' },
      ],
      maxWaitMs: 'int32',
      minBytes: 'int32',
      maxBytes: 'int32 default=2147483647',
      isolationLevel: 'int8',
      sessionId: 'int32 from=7',
      sessionEpoch: 'int32 from=7 default=-1',
      topics: [
        '[]',
        {
          topic: 'string to=12',
          topicId: 'uuid from=13',
          partitions: [
            '[]',
            {
              partition: 'int32',
              currentLeaderEpoch: 'int32 from=9 default=-1',
              fetchOffset: 'int64',
              lastFetchedEpoch: 'int32 from=12 default=-1',
              logStartOffset: 'int64 from=5 default=-1',
              partitionMaxBytes: 'int32',
              replicaDirectoryId: 'uuid from=17 tag=0',
              highWatermark: 'int64 from=18 tag=1 default=9223372036854775807',
            },
          ],
        },
      ],
      forgottenTopicsData: [
        '[] from=7',
        { topic: 'string from=7 to=12', topicId: 'uuid from=13', partitions: '[]int32 from=7' },
      ],
      rackId: 'string from=11',
    },
    response: {
      throttleTimeMs: 'int32',
      errorCode: 'int16 from=7',
      sessionId: 'int32 from=7',
      responses: [
        '[]',
        {
          topic: 'string to=12',
          topicId: 'uuid from=13',
          partitions: [
            '[]',
            {
              partitionIndex: 'int32',
              errorCode: 'int16',
              highWatermark: 'int64',
              lastStableOffset: 'int64 default=-1',
              logStartOffset: 'int64 from=5 default=-1',
              divergingEpoch: [
                '{} from=12 tag=0',
                { epoch: 'int32 from=12 default=-1', endOffset: 'int64 from=12 default=-1' },
              ],
              currentLeader: [
                '{} from=12 tag=1',
                { leaderId: 'int32 from=12 default=-1', leaderEpoch: 'int32 from=12 default=-1' },
              ],
              snapshotId: ['{} from=12 tag=2', { endOffset: 'int64 default=-1', epoch: 'int32 default=-1' }],
              abortedTransactions: ['[]?', { producerId: 'int64', firstOffset: 'int64' }],
              preferredReadReplica: 'int32 from=11 default=-1',
              records: 'bytes?',
            },
          ],
        },
      ],
      nodeEndpoints: [
        '[] from=16 tag=0',
        {
          nodeId: 'int32 from=16',
          host: 'string from=16',
          port: 'int32 from=16',
          rack: 'string? from=16 default=null',
        },
      ],
    },
  },
  listOffsets: {
    key: 2,
    min: 1,
    max: 10,
    flexible: 6,
    request: {
      replicaId: 'int32',
      isolationLevel: 'int8 from=2',
      topics: [
        '[]',
        {
          name: 'string',
          partitions: [
            '[]',
            { partitionIndex: 'int32', currentLeaderEpoch: 'int32 from=4 default=-1', timestamp: 'int64' },
          ],
        },
      ],
      timeoutMs: 'int32 from=10',
    },
    response: {
      throttleTimeMs: 'int32 from=2',
      topics: [
        '[]',
        {
          name: 'string',
          partitions: [
            '[]',
            {
              partitionIndex: 'int32',
              errorCode: 'int16',
              timestamp: 'int64 default=-1',
              offset: 'int64 default=-1',
              leaderEpoch: 'int32 from=4 default=-1',
            },
          ],
        },
      ],
    },
  },
  metadata: {
    key: 3,
    min: 0,
    max: 13,
    flexible: 9,
    request: {
      topics: ['[]? null=1', { topicId: 'uuid from=10', name: 'string? null=10' }],
      allowAutoTopicCreation: 'bool from=4 default=true',
      includeClusterAuthorizedOperations: 'bool from=8 to=10',
      includeTopicAuthorizedOperations: 'bool from=8',
    },
    response: {
      throttleTimeMs: 'int32 from=3',
      brokers: ['[]', { nodeId: 'int32', host: 'string', port: 'int32', rack: 'string? from=1 default=null' }],
      clusterId: 'string? from=2 default=null',
      controllerId: 'int32 from=1 default=-1',
      topics: [
        '[]',
        {
          errorCode: 'int16',
          name: 'string? null=12',
          topicId: 'uuid from=10',
          isInternal: 'bool from=1',
          partitions: [
            '[]',
            {
              errorCode: 'int16',
              partitionIndex: 'int32',
              leaderId: 'int32',
              leaderEpoch: 'int32 from=7 default=-1',
              replicaNodes: '[]int32',
              isrNodes: '[]int32',
              offlineReplicas: '[]int32 from=5',
            },
          ],
          topicAuthorizedOperations: 'int32 from=8 default=-2147483648',
        },
      ],
      clusterAuthorizedOperations: 'int32 from=8 to=10 default=-2147483648',
      errorCode: 'int16 from=13',
    },
  },
  offsetCommit: {
    key: 8,
    min: 2,
    max: 9,
    flexible: 8,
    request: {
      groupId: 'string',
      generationIdOrMemberEpoch: 'int32 default=-1',
      memberId: 'string',
      groupInstanceId: 'string? from=7 default=null',
      retentionTimeMs: 'int64 to=4 default=-1',
      topics: [
        '[]',
        {
          name: 'string',
          partitions: [
            '[]',
            {
              partitionIndex: 'int32',
              committedOffset: 'int64',
              committedLeaderEpoch: 'int32 from=6 default=-1',
              committedMetadata: 'string?',
            },
          ],
        },
      ],
    },
    response: {
      throttleTimeMs: 'int32 from=3',
      topics: ['[]', { name: 'string', partitions: ['[]', { partitionIndex: 'int32', errorCode: 'int16' }] }],
    },
  },
  offsetFetch: {
    key: 9,
    min: 1,
    max: 9,
    flexible: 6,
    request: {
      groupId: 'string to=7',
      topics: ['[]? to=7 null=2', { name: 'string to=7', partitionIndexes: '[]int32 to=7' }],
      groups: [
        '[] from=8',
        {
          groupId: 'string from=8',
          memberId: 'string? from=9 default=null',
          memberEpoch: 'int32 from=9 default=-1',
          topics: ['[]? from=8', { name: 'string from=8', partitionIndexes: '[]int32 from=8' }],
        },
      ],
      requireStable: 'bool from=7',
    },
    response: {
      throttleTimeMs: 'int32 from=3',
      topics: [
        '[] to=7',
        {
          name: 'string to=7',
          partitions: [
            '[] to=7',
            {
              partitionIndex: 'int32 to=7',
              committedOffset: 'int64 to=7',
              committedLeaderEpoch: 'int32 from=5 to=7 default=-1',
              metadata: 'string? to=7',
              errorCode: 'int16 to=7',
            },
          ],
        },
      ],
      errorCode: 'int16 from=2 to=7',
      groups: [
        '[] from=8',
        {
          groupId: 'string from=8',
          topics: [
            '[] from=8',
            {
              name: 'string from=8',
              partitions: [
                '[] from=8',
                {
                  partitionIndex: 'int32 from=8',
                  committedOffset: 'int64 from=8',
                  committedLeaderEpoch: 'int32 from=8 default=-1',
                  metadata: 'string? from=8',
                  errorCode: 'int16 from=8',
                },
              ],
            },
          ],
          errorCode: 'int16 from=8',
        },
      ],
    },
  },
  findCoordinator: {
    key: 10,
    min: 0,
    max: 6,
    flexible: 3,
    request: { key: 'string to=3', keyType: 'int8 from=1', coordinatorKeys: '[]string from=4' },
    response: {
      throttleTimeMs: 'int32 from=1',
      errorCode: 'int16 to=3',
      errorMessage: 'string? from=1 to=3',
      nodeId: 'int32 to=3',
      host: 'string to=3',
      port: 'int32 to=3',
      coordinators: [
        '[] from=4',
        {
          key: 'string from=4',
          nodeId: 'int32 from=4',
          host: 'string from=4',
          port: 'int32 from=4',
          errorCode: 'int16 from=4',
          errorMessage: 'string? from=4',
        },
      ],
    },
  },
  joinGroup: {
    key: 11,
    min: 0,
    max: 9,
    flexible: 6,
    request: {
      groupId: 'string',
      sessionTimeoutMs: 'int32',
      rebalanceTimeoutMs: 'int32 from=1 default=-1',
      memberId: 'string',
      groupInstanceId: 'string? from=5 default=null',
      protocolType: 'string',
      protocols: ['[]', { name: 'string', metadata: 'bytes' }],
      reason: 'string? from=8 default=null',
    },
    response: {
      throttleTimeMs: 'int32 from=2',
      errorCode: 'int16',
      generationId: 'int32 default=-1',
      protocolType: 'string? from=7 default=null',
      protocolName: 'string? null=7',
      leader: 'string',
      skipAssignment: 'bool from=9',
      memberId: 'string',
      members: ['[]', { memberId: 'string', groupInstanceId: 'string? from=5 default=null', metadata: 'bytes' }],
    },
  },
  heartbeat: {
    key: 12,
    min: 0,
    max: 4,
    flexible: 4,
    request: {
      groupId: 'string',
      generationId: 'int32',
      memberId: 'string',
      groupInstanceId: 'string? from=3 default=null',
    },
    response: { throttleTimeMs: 'int32 from=1', errorCode: 'int16' },
  },
  leaveGroup: {
    key: 13,
    min: 0,
    max: 5,
    flexible: 4,
    request: {
      groupId: 'string',
      memberId: 'string to=2',
      members: [
        '[] from=3',
        {
          memberId: 'string from=3',
          groupInstanceId: 'string? from=3 default=null',
          reason: 'string? from=5 default=null',
        },
      ],
    },
    response: {
      throttleTimeMs: 'int32 from=1',
      errorCode: 'int16',
      members: [
        '[] from=3',
        { memberId: 'string from=3', groupInstanceId: 'string? from=3', errorCode: 'int16 from=3' },
      ],
    },
  },
  syncGroup: {
    key: 14,
    min: 0,
    max: 5,
    flexible: 4,
    request: {
      groupId: 'string',
      generationId: 'int32',
      memberId: 'string',
      groupInstanceId: 'string? from=3 default=null',
      protocolType: 'string? from=5 default=null',
      protocolName: 'string? from=5 default=null',
      assignments: ['[]', { memberId: 'string', assignment: 'bytes' }],
    },
    response: {
      throttleTimeMs: 'int32 from=1',
      errorCode: 'int16',
      protocolType: 'string? from=5 default=null',
      protocolName: 'string? from=5 default=null',
      assignment: 'bytes',
    },
  },
  describeGroups: {
    key: 15,
    min: 0,
    max: 6,
    flexible: 5,
    request: { groups: '[]string', includeAuthorizedOperations: 'bool from=3' },
    response: {
      throttleTimeMs: 'int32 from=1',
      groups: [
        '[]',
        {
          errorCode: 'int16',
          errorMessage: 'string? from=6 default=null',
          groupId: 'string',
          groupState: 'string',
          protocolType: 'string',
          protocolData: 'string',
          members: [
            '[]',
            {
              memberId: 'string',
              groupInstanceId: 'string? from=4 default=null',
              clientId: 'string',
              clientHost: 'string',
              memberMetadata: 'bytes',
              memberAssignment: 'bytes',
            },
          ],
          authorizedOperations: 'int32 from=3 default=-2147483648',
        },
      ],
    },
  },
  listGroups: {
    key: 16,
    min: 0,
    max: 5,
    flexible: 3,
    request: { statesFilter: '[]string from=4', typesFilter: '[]string from=5' },
    response: {
      throttleTimeMs: 'int32 from=1',
      errorCode: 'int16',
      groups: [
        '[]',
        { groupId: 'string', protocolType: 'string', groupState: 'string from=4', groupType: 'string from=5' },
      ],
    },
  },
  saslHandshake: {
    key: 17,
    min: 0,
    max: 1,
    flexible: 2,
    request: { mechanism: 'string' },
    response: { errorCode: 'int16', mechanisms: '[]string' },
  },
  apiVersions: {
    key: 18,
    min: 0,
    max: 4,
    flexible: 3,
    request: { clientSoftwareName: 'string from=3', clientSoftwareVersion: 'string from=3' },
    response: {
      errorCode: 'int16',
      apiKeys: ['[]', { apiKey: 'int16', minVersion: 'int16', maxVersion: 'int16' }],
      throttleTimeMs: 'int32 from=1',
      supportedFeatures: [
        '[] from=3 tag=0',
        { name: 'string from=3', minVersion: 'int16 from=3', maxVersion: 'int16 from=3' },
      ],
      finalizedFeaturesEpoch: 'int64 from=3 tag=1 default=-1',
      finalizedFeatures: [
        '[] from=3 tag=2',
        { name: 'string from=3', maxVersionLevel: 'int16 from=3', minVersionLevel: 'int16 from=3' },
      ],
      zkMigrationReady: 'bool from=3 tag=3',
    },
  },
  createTopics: {
    key: 19,
    min: 2,
    max: 7,
    flexible: 5,
    request: {
      topics: [
        '[]',
        {
          name: 'string',
          numPartitions: 'int32',
          replicationFactor: 'int16',
          assignments: ['[]', { partitionIndex: 'int32', brokerIds: '[]int32' }],
          configs: ['[]', { name: 'string', value: 'string?' }],
        },
      ],
      timeoutMs: 'int32 default=60000',
      validateOnly: 'bool',
    },
    response: {
      throttleTimeMs: 'int32',
      topics: [
        '[]',
        {
          name: 'string',
          topicId: 'uuid from=7',
          errorCode: 'int16',
          errorMessage: 'string?',
          topicConfigErrorCode: 'int16 from=5 tag=0',
          numPartitions: 'int32 from=5 default=-1',
          replicationFactor: 'int16 from=5 default=-1',
          configs: [
            '[]? from=5',
            {
              name: 'string from=5',
              value: 'string? from=5',
              readOnly: 'bool from=5',
              configSource: 'int8 from=5 default=-1',
              isSensitive: 'bool from=5',
            },
          ],
        },
      ],
    },
  },
  deleteTopics: {
    key: 20,
    min: 1,
    max: 6,
    flexible: 4,
    request: {
      topics: ['[] from=6', { name: 'string? from=6 default=null', topicId: 'uuid from=6' }],
      topicNames: '[]string to=5',
      timeoutMs: 'int32',
    },
    response: {
      throttleTimeMs: 'int32',
      responses: [
        '[]',
        {
          name: 'string? null=6',
          topicId: 'uuid from=6',
          errorCode: 'int16',
          errorMessage: 'string? from=5 default=null',
        },
      ],
    },
  },
  deleteRecords: {
    key: 21,
    min: 0,
    max: 2,
    flexible: 2,
    request: {
      topics: ['[]', { name: 'string', partitions: ['[]', { partitionIndex: 'int32', offset: 'int64' }] }],
      timeoutMs: 'int32',
    },
    response: {
      throttleTimeMs: 'int32',
      topics: [
        '[]',
        { name: 'string', partitions: ['[]', { partitionIndex: 'int32', lowWatermark: 'int64', errorCode: 'int16' }] },
      ],
    },
  },
  initProducerId: {
    key: 22,
    min: 0,
    max: 5,
    flexible: 2,
    request: {
      transactionalId: 'string?',
      transactionTimeoutMs: 'int32',
      producerId: 'int64 from=3 default=-1',
      producerEpoch: 'int16 from=3 default=-1',
    },
    response: { throttleTimeMs: 'int32', errorCode: 'int16', producerId: 'int64 default=-1', producerEpoch: 'int16' },
  },
  addPartitionsToTxn: {
    key: 24,
    min: 0,
    max: 3,
    flexible: 3,
    request: {
      v3AndBelowTransactionalId: 'string',
      v3AndBelowProducerId: 'int64',
      v3AndBelowProducerEpoch: 'int16',
      v3AndBelowTopics: ['[]', { name: 'string', partitions: '[]int32' }],
    },
    response: {
      throttleTimeMs: 'int32',
      resultsByTopicV3AndBelow: [
        '[]',
        { name: 'string', resultsByPartition: ['[]', { partitionIndex: 'int32', partitionErrorCode: 'int16' }] },
      ],
    },
  },
  addOffsetsToTxn: {
    key: 25,
    min: 0,
    max: 4,
    flexible: 3,
    request: { transactionalId: 'string', producerId: 'int64', producerEpoch: 'int16', groupId: 'string' },
    response: { throttleTimeMs: 'int32', errorCode: 'int16' },
  },
  endTxn: {
    key: 26,
    min: 0,
    max: 5,
    flexible: 3,
    request: { transactionalId: 'string', producerId: 'int64', producerEpoch: 'int16', committed: 'bool' },
    response: {
      throttleTimeMs: 'int32',
      errorCode: 'int16',
      producerId: 'int64 from=5 default=-1',
      producerEpoch: 'int16 from=5 default=-1',
    },
  },
  txnOffsetCommit: {
    key: 28,
    min: 0,
    max: 5,
    flexible: 3,
    request: {
      transactionalId: 'string',
      groupId: 'string',
      producerId: 'int64',
      producerEpoch: 'int16',
      generationId: 'int32 from=3 default=-1',
      memberId: 'string from=3',
      groupInstanceId: 'string? from=3 default=null',
      topics: [
        '[]',
        {
          name: 'string',
          partitions: [
            '[]',
            {
              partitionIndex: 'int32',
              committedOffset: 'int64',
              committedLeaderEpoch: 'int32 from=2 default=-1',
              committedMetadata: 'string?',
            },
          ],
        },
      ],
    },
    response: {
      throttleTimeMs: 'int32',
      topics: ['[]', { name: 'string', partitions: ['[]', { partitionIndex: 'int32', errorCode: 'int16' }] }],
    },
  },
  describeAcls: {
    key: 29,
    min: 1,
    max: 3,
    flexible: 2,
    request: {
      resourceTypeFilter: 'int8',
      resourceNameFilter: 'string?',
      patternTypeFilter: 'int8 default=3',
      principalFilter: 'string?',
      hostFilter: 'string?',
      operation: 'int8',
      permissionType: 'int8',
    },
    response: {
      throttleTimeMs: 'int32',
      errorCode: 'int16',
      errorMessage: 'string?',
      resources: [
        '[]',
        {
          resourceType: 'int8',
          resourceName: 'string',
          patternType: 'int8 default=3',
          acls: ['[]', { principal: 'string', host: 'string', operation: 'int8', permissionType: 'int8' }],
        },
      ],
    },
  },
  createAcls: {
    key: 30,
    min: 1,
    max: 3,
    flexible: 2,
    request: {
      creations: [
        '[]',
        {
          resourceType: 'int8',
          resourceName: 'string',
          resourcePatternType: 'int8 default=3',
          principal: 'string',
          host: 'string',
          operation: 'int8',
          permissionType: 'int8',
        },
      ],
    },
    response: { throttleTimeMs: 'int32', results: ['[]', { errorCode: 'int16', errorMessage: 'string?' }] },
  },
  deleteAcls: {
    key: 31,
    min: 1,
    max: 3,
    flexible: 2,
    request: {
      filters: [
        '[]',
        {
          resourceTypeFilter: 'int8',
          resourceNameFilter: 'string?',
          patternTypeFilter: 'int8 default=3',
          principalFilter: 'string?',
          hostFilter: 'string?',
          operation: 'int8',
          permissionType: 'int8',
        },
      ],
    },
    response: {
      throttleTimeMs: 'int32',
      filterResults: [
        '[]',
        {
          errorCode: 'int16',
          errorMessage: 'string?',
          matchingAcls: [
            '[]',
            {
              errorCode: 'int16',
              errorMessage: 'string?',
              resourceType: 'int8',
              resourceName: 'string',
              patternType: 'int8 default=3',
              principal: 'string',
              host: 'string',
              operation: 'int8',
              permissionType: 'int8',
            },
          ],
        },
      ],
    },
  },
  describeConfigs: {
    key: 32,
    min: 1,
    max: 4,
    flexible: 4,
    request: {
      resources: ['[]', { resourceType: 'int8', resourceName: 'string', configurationKeys: '[]string?' }],
      includeSynonyms: 'bool',
      includeDocumentation: 'bool from=3',
    },
    response: {
      throttleTimeMs: 'int32',
      results: [
        '[]',
        {
          errorCode: 'int16',
          errorMessage: 'string?',
          resourceType: 'int8',
          resourceName: 'string',
          configs: [
            '[]',
            {
              name: 'string',
              value: 'string?',
              readOnly: 'bool',
              configSource: 'int8 default=-1',
              isSensitive: 'bool',
              synonyms: ['[]', { name: 'string', value: 'string?', source: 'int8' }],
              configType: 'int8 from=3',
              documentation: 'string? from=3',
            },
          ],
        },
      ],
    },
  },
  alterConfigs: {
    key: 33,
    min: 0,
    max: 2,
    flexible: 2,
    request: {
      resources: [
        '[]',
        { resourceType: 'int8', resourceName: 'string', configs: ['[]', { name: 'string', value: 'string?' }] },
      ],
      validateOnly: 'bool',
    },
    response: {
      throttleTimeMs: 'int32',
      responses: ['[]', { errorCode: 'int16', errorMessage: 'string?', resourceType: 'int8', resourceName: 'string' }],
    },
  },
  saslAuthenticate: {
    key: 36,
    min: 0,
    max: 2,
    flexible: 2,
    request: { authBytes: 'bytes' },
    response: { errorCode: 'int16', errorMessage: 'string?', authBytes: 'bytes', sessionLifetimeMs: 'int64 from=1' },
  },
  createPartitions: {
    key: 37,
    min: 0,
    max: 3,
    flexible: 2,
    request: {
      topics: ['[]', { name: 'string', count: 'int32', assignments: ['[]?', { brokerIds: '[]int32' }] }],
      timeoutMs: 'int32',
      validateOnly: 'bool',
    },
    response: {
      throttleTimeMs: 'int32',
      results: ['[]', { name: 'string', errorCode: 'int16', errorMessage: 'string? default=null' }],
    },
  },
  deleteGroups: {
    key: 42,
    min: 0,
    max: 2,
    flexible: 2,
    request: { groupsNames: '[]string' },
    response: { throttleTimeMs: 'int32', results: ['[]', { groupId: 'string', errorCode: 'int16' }] },
  },
  incrementalAlterConfigs: {
    key: 44,
    min: 0,
    max: 1,
    flexible: 1,
    request: {
      resources: [
        '[]',
        {
          resourceType: 'int8',
          resourceName: 'string',
          configs: ['[]', { name: 'string', configOperation: 'int8', value: 'string?' }],
        },
      ],
      validateOnly: 'bool',
    },
    response: {
      throttleTimeMs: 'int32',
      responses: ['[]', { errorCode: 'int16', errorMessage: 'string?', resourceType: 'int8', resourceName: 'string' }],
    },
  },
  listPartitionReassignments: {
    key: 46,
    min: 0,
    max: 0,
    flexible: 0,
    request: {
      timeoutMs: 'int32 default=60000',
      topics: ['[]? default=null', { name: 'string', partitionIndexes: '[]int32' }],
    },
    response: {
      throttleTimeMs: 'int32',
      errorCode: 'int16',
      errorMessage: 'string?',
      topics: [
        '[]',
        {
          name: 'string',
          partitions: [
            '[]',
            { partitionIndex: 'int32', replicas: '[]int32', addingReplicas: '[]int32', removingReplicas: '[]int32' },
          ],
        },
      ],
    },
  },
  offsetDelete: {
    key: 47,
    min: 0,
    max: 0,
    flexible: 1,
    request: { groupId: 'string', topics: ['[]', { name: 'string', partitions: ['[]', { partitionIndex: 'int32' }] }] },
    response: {
      errorCode: 'int16',
      throttleTimeMs: 'int32',
      topics: ['[]', { name: 'string', partitions: ['[]', { partitionIndex: 'int32', errorCode: 'int16' }] }],
    },
  },
  describeCluster: {
    key: 60,
    min: 0,
    max: 2,
    flexible: 0,
    request: {
      includeClusterAuthorizedOperations: 'bool',
      endpointType: 'int8 from=1 default=1',
      includeFencedBrokers: 'bool from=2',
    },
    response: {
      throttleTimeMs: 'int32',
      errorCode: 'int16',
      errorMessage: 'string? default=null',
      endpointType: 'int8 from=1 default=1',
      clusterId: 'string',
      controllerId: 'int32 default=-1',
      brokers: [
        '[]',
        { brokerId: 'int32', host: 'string', port: 'int32', rack: 'string? default=null', isFenced: 'bool from=2' },
      ],
      clusterAuthorizedOperations: 'int32 default=-2147483648',
    },
  },
  describeProducers: {
    key: 61,
    min: 0,
    max: 0,
    flexible: 0,
    request: { topics: ['[]', { name: 'string', partitionIndexes: '[]int32' }] },
    response: {
      throttleTimeMs: 'int32',
      topics: [
        '[]',
        {
          name: 'string',
          partitions: [
            '[]',
            {
              partitionIndex: 'int32',
              errorCode: 'int16',
              errorMessage: 'string? default=null',
              activeProducers: [
                '[]',
                {
                  producerId: 'int64',
                  producerEpoch: 'int32',
                  lastSequence: 'int32 default=-1',
                  lastTimestamp: 'int64 default=-1',
                  coordinatorEpoch: 'int32',
                  currentTxnStartOffset: 'int64 default=-1',
                },
              ],
            },
          ],
        },
      ],
    },
  },
  describeTransactions: {
    key: 65,
    min: 0,
    max: 0,
    flexible: 0,
    request: { transactionalIds: '[]string' },
    response: {
      throttleTimeMs: 'int32',
      transactionStates: [
        '[]',
        {
          errorCode: 'int16',
          transactionalId: 'string',
          transactionState: 'string',
          transactionTimeoutMs: 'int32',
          transactionStartTimeMs: 'int64',
          producerId: 'int64',
          producerEpoch: 'int16',
          topics: ['[]', { topic: 'string', partitions: '[]int32' }],
        },
      ],
    },
  },
  listTransactions: {
    key: 66,
    min: 0,
    max: 2,
    flexible: 0,
    request: {
      stateFilters: '[]string',
      producerIdFilters: '[]int64',
      durationFilter: 'int64 from=1 default=-1',
      transactionalIdPattern: 'string? from=2 default=null',
    },
    response: {
      throttleTimeMs: 'int32',
      errorCode: 'int16',
      unknownStateFilters: '[]string',
      transactionStates: ['[]', { transactionalId: 'string', producerId: 'int64', transactionState: 'string' }],
    },
  },
  consumerGroupHeartbeat: {
    key: 68,
    min: 0,
    max: 1,
    flexible: 0,
    request: {
      groupId: 'string',
      memberId: 'string',
      memberEpoch: 'int32',
      instanceId: 'string? default=null',
      rackId: 'string? default=null',
      rebalanceTimeoutMs: 'int32 default=-1',
      subscribedTopicNames: '[]string? default=null',
      subscribedTopicRegex: 'string? from=1 default=null',
      serverAssignor: 'string? default=null',
      topicPartitions: ['[]? default=null', { topicId: 'uuid', partitions: '[]int32' }],
    },
    response: {
      throttleTimeMs: 'int32',
      errorCode: 'int16',
      errorMessage: 'string? default=null',
      memberId: 'string? default=null',
      memberEpoch: 'int32',
      heartbeatIntervalMs: 'int32',
      assignment: ['{}? default=null', { topicPartitions: ['[]', { topicId: 'uuid', partitions: '[]int32' }] }],
    },
  },
  consumerGroupDescribe: {
    key: 69,
    min: 0,
    max: 1,
    flexible: 0,
    request: { groupIds: '[]string', includeAuthorizedOperations: 'bool' },
    response: {
      throttleTimeMs: 'int32',
      groups: [
        '[]',
        {
          errorCode: 'int16',
          errorMessage: 'string? default=null',
          groupId: 'string',
          groupState: 'string',
          groupEpoch: 'int32',
          assignmentEpoch: 'int32',
          assignorName: 'string',
          members: [
            '[]',
            {
              memberId: 'string',
              instanceId: 'string? default=null',
              rackId: 'string? default=null',
              memberEpoch: 'int32',
              clientId: 'string',
              clientHost: 'string',
              subscribedTopicNames: '[]string',
              subscribedTopicRegex: 'string? default=null',
              assignment: [
                '{}',
                { topicPartitions: ['[]', { topicId: 'uuid', topicName: 'string', partitions: '[]int32' }] },
              ],
              targetAssignment: [
                '{}',
                { topicPartitions: ['[]', { topicId: 'uuid', topicName: 'string', partitions: '[]int32' }] },
              ],
              memberType: 'int8 from=1 default=-1',
            },
          ],
          authorizedOperations: 'int32 default=-2147483648',
        },
      ],
    },
  },
  describeTopicPartitions: {
    key: 75,
    min: 0,
    max: 0,
    flexible: 0,
    request: {
      topics: ['[]', { name: 'string' }],
      responsePartitionLimit: 'int32 default=2000',
      cursor: ['{}? default=null', { topicName: 'string', partitionIndex: 'int32' }],
    },
    response: {
      throttleTimeMs: 'int32',
      topics: [
        '[]',
        {
          errorCode: 'int16',
          name: 'string?',
          topicId: 'uuid',
          isInternal: 'bool',
          partitions: [
            '[]',
            {
              errorCode: 'int16',
              partitionIndex: 'int32',
              leaderId: 'int32',
              leaderEpoch: 'int32 default=-1',
              replicaNodes: '[]int32',
              isrNodes: '[]int32',
              eligibleLeaderReplicas: '[]int32? default=null',
              lastKnownElr: '[]int32? default=null',
              offlineReplicas: '[]int32',
            },
          ],
          topicAuthorizedOperations: 'int32 default=-2147483648',
        },
      ],
      nextCursor: ['{}? default=null', { topicName: 'string', partitionIndex: 'int32' }],
    },
  },
  describeLogDirs: {
    key: 35,
    min: 1,
    max: 4,
    flexible: 2,
    request: { topics: ['[]?', { topic: 'string', partitions: '[]int32' }] },
    response: {
      throttleTimeMs: 'int32',
      errorCode: 'int16 from=3',
      results: [
        '[]',
        {
          errorCode: 'int16',
          logDir: 'string',
          topics: [
            '[]',
            {
              name: 'string',
              partitions: [
                '[]',
                { partitionIndex: 'int32', partitionSize: 'int64', offsetLag: 'int64', isFutureKey: 'bool' },
              ],
            },
          ],
          totalBytes: 'int64 from=4 default=-1',
          usableBytes: 'int64 from=4 default=-1',
        },
      ],
    },
  },
  alterReplicaLogDirs: {
    key: 34,
    min: 1,
    max: 2,
    flexible: 2,
    request: { dirs: ['[]', { path: 'string', topics: ['[]', { name: 'string', partitions: '[]int32' }] }] },
    response: {
      throttleTimeMs: 'int32',
      results: ['[]', { topicName: 'string', partitions: ['[]', { partitionIndex: 'int32', errorCode: 'int16' }] }],
    },
  },
  electLeaders: {
    key: 43,
    min: 0,
    max: 2,
    flexible: 2,
    request: {
      electionType: 'int8 from=1',
      topicPartitions: ['[]?', { topic: 'string', partitions: '[]int32' }],
      timeoutMs: 'int32 default=60000',
    },
    response: {
      throttleTimeMs: 'int32',
      errorCode: 'int16 from=1',
      replicaElectionResults: [
        '[]',
        {
          topic: 'string',
          partitionResult: ['[]', { partitionId: 'int32', errorCode: 'int16', errorMessage: 'string?' }],
        },
      ],
    },
  },
  describeQuorum: {
    key: 55,
    min: 0,
    max: 2,
    flexible: 0,
    request: { topics: ['[]', { topicName: 'string', partitions: ['[]', { partitionIndex: 'int32' }] }] },
    response: {
      errorCode: 'int16',
      errorMessage: 'string? from=2',
      topics: [
        '[]',
        {
          topicName: 'string',
          partitions: [
            '[]',
            {
              partitionIndex: 'int32',
              errorCode: 'int16',
              errorMessage: 'string? from=2',
              leaderId: 'int32',
              leaderEpoch: 'int32',
              highWatermark: 'int64',
              currentVoters: [
                '[]',
                {
                  replicaId: 'int32',
                  replicaDirectoryId: 'uuid from=2',
                  logEndOffset: 'int64',
                  lastFetchTimestamp: 'int64 from=1 default=-1',
                  lastCaughtUpTimestamp: 'int64 from=1 default=-1',
                },
              ],
              observers: [
                '[]',
                {
                  replicaId: 'int32',
                  replicaDirectoryId: 'uuid from=2',
                  logEndOffset: 'int64',
                  lastFetchTimestamp: 'int64 from=1 default=-1',
                  lastCaughtUpTimestamp: 'int64 from=1 default=-1',
                },
              ],
            },
          ],
        },
      ],
      nodes: [
        '[] from=2',
        {
          nodeId: 'int32 from=2',
          listeners: ['[] from=2', { name: 'string from=2', host: 'string from=2', port: 'uint16 from=2' }],
        },
      ],
    },
  },
  describeUserScramCredentials: {
    key: 50,
    min: 0,
    max: 0,
    flexible: 0,
    request: { users: ['[]?', { name: 'string' }] },
    response: {
      throttleTimeMs: 'int32',
      errorCode: 'int16',
      errorMessage: 'string?',
      results: [
        '[]',
        {
          user: 'string',
          errorCode: 'int16',
          errorMessage: 'string?',
          credentialInfos: ['[]', { mechanism: 'int8', iterations: 'int32' }],
        },
      ],
    },
  },
  alterUserScramCredentials: {
    key: 51,
    min: 0,
    max: 0,
    flexible: 0,
    request: {
      deletions: ['[]', { name: 'string', mechanism: 'int8' }],
      upsertions: [
        '[]',
        { name: 'string', mechanism: 'int8', iterations: 'int32', salt: 'bytes', saltedPassword: 'bytes' },
      ],
    },
    response: {
      throttleTimeMs: 'int32',
      results: ['[]', { user: 'string', errorCode: 'int16', errorMessage: 'string?' }],
    },
  },
  listConfigResources: {
    key: 74,
    min: 0,
    max: 1,
    flexible: 0,
    request: { resourceTypes: '[]int8 from=1' },
    response: {
      throttleTimeMs: 'int32',
      errorCode: 'int16',
      configResources: ['[]', { resourceName: 'string', resourceType: 'int8 from=1 default=16' }],
    },
  },
  alterPartitionReassignments: {
    key: 45,
    min: 0,
    max: 1,
    flexible: 0,
    request: {
      timeoutMs: 'int32 default=60000',
      allowReplicationFactorChange: 'bool from=1 default=true',
      topics: [
        '[]',
        { name: 'string', partitions: ['[]', { partitionIndex: 'int32', replicas: '[]int32? default=null' }] },
      ],
    },
    response: {
      throttleTimeMs: 'int32',
      allowReplicationFactorChange: 'bool from=1 default=true',
      errorCode: 'int16',
      errorMessage: 'string?',
      responses: [
        '[]',
        {
          name: 'string',
          partitions: ['[]', { partitionIndex: 'int32', errorCode: 'int16', errorMessage: 'string?' }],
        },
      ],
    },
  },
} as const
