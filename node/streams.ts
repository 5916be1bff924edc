/**
 * The entry point through which the simulator uses the gateways. It exports servers that run without a TCP port, and
 * the codecs for the simulator's own clients and for its inspection of disks, and the parts whose calls it counts.
 */

export { blockHeaderOf, encodeBlock, recordsOfBlock } from './base/wire/block.ts'
export { encodeEntry, messagesOf } from './base/wire/pulsar-entry.ts'
export { sodium } from './base/wire/sodium.ts'
export type { MeshUsers } from './broker/users.ts'
export { ByteReader, ByteWriter } from './gateway/amqp091/bytes.ts'
export { type Method, readMethod, readProperties, writeMethod, writeProperties } from './gateway/amqp091/codec.ts'
export { FrameReader, frameTypes, writeFrame } from './gateway/amqp091/frames.ts'
export type { Fields, MethodName, Properties } from './gateway/amqp091/methods.ts'
export { openAmqp } from './gateway/amqp091/server.ts'
export {
  type ApiName,
  type ReceivedResponse,
  readResponse,
  requestFrame,
  type SentRequest,
} from './gateway/kafka/codec.ts'
export { codes as kafkaCodes } from './gateway/kafka/errors.ts'
export { openKafka } from './gateway/kafka/server.ts'
export { FrameReader as KafkaFrameReader, Reader as KafkaReader } from './gateway/kafka/wire.ts'
export type { ByteStream, StreamEvents } from './gateway/kit/stream.ts'
export { openMqtt } from './gateway/mqtt/server.ts'
export * as pulsarFrames from './gateway/pulsar/frames.ts'
export { openPulsar } from './gateway/pulsar/server.ts'
export { openSqs } from './gateway/sqs/server.ts'
export { commitOf } from './messaging/commit/format.ts'
export { decodeNotes } from './messaging/log/state/batch-notes.ts'
export { openBatch } from './messaging/topic/message.ts'
export { StreamLink } from './network/host/link.ts'
export { FeedWriter } from './storage/feed/writer.ts'
export * as frames from './storage/store/frame.ts'
export { decodeEntries } from './storage/store/journal-file.ts'
export { markPath } from './storage/store/state/mark.ts'
export { headKey, jsonIn, sincePrefix, unsealed } from './storage/store/state/rows.ts'
