/**
 * Adds Grapevine's own requests to Kafka's. Only `grapevine migrate` sends them, so a peer does not advertise them.
 * Their keys are far from those of Kafka and its vendors.
 */
import { apis as kafkaApis } from './apis.ts'

const versions = { min: 0, max: 0, flexible: 0 } as const
const place = { topic: 'string', partition: 'int32' } as const
const state = {
  errorCode: 'int16',
  errorMessage: 'string? default=null',
  origin: 'string',
  importedEnd: 'int64',
  end: 'int64',
} as const

export const apis = {
  ...kafkaApis,
  /** `records` has fetched batches, which lie between `first` and `next`. All other offsets there become gaps. */
  importRecords: {
    key: 30_000,
    ...versions,
    request: { ...place, origin: 'string', start: 'int64', first: 'int64', next: 'int64', records: 'bytes' },
    response: state,
  },
  describeImport: { key: 30_001, ...versions, request: place, response: state },
} as const
