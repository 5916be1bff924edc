/** The simulator's door to the gateways: servers without a port, and the codec for its AMQP client. */
export { ByteReader, ByteWriter } from './gateway/amqp091/bytes.ts'
export { type Method, readMethod, readProperties, writeMethod, writeProperties } from './gateway/amqp091/codec.ts'
export { FrameReader, frameTypes, writeFrame } from './gateway/amqp091/frames.ts'
export type { Fields, MethodName, Properties } from './gateway/amqp091/methods.ts'
export { openAmqp } from './gateway/amqp091/server.ts'
export type { ByteStream, StreamEvents } from './gateway/kit/stream.ts'
export { openSqs } from './gateway/sqs/server.ts'
