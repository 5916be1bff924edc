/** The entry point through which `grapevine migrate` uses Kafka's formats. It loads no server. */
export {
  blockHeaderOf,
  encodeBlock,
  extentOfBlock,
  hasAppendTime,
  recompressed,
  recordsOfBlock,
  setBlockTime,
} from '../../base/wire/block.ts'
export type { BlockRecord } from '../../base/wire/block-record.ts'
export { type ApiName, type ReceivedResponse, readResponse, requestBody, type SentRequest } from './codec.ts'
export { apis } from './own-apis.ts'
export { Reader } from './wire.ts'
