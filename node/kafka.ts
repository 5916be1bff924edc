/** The entry point `grapevine/kafka`, which serves a peer's logs to Kafka clients. */
export { type KafkaOptions, type KafkaServer, serveKafka } from './gateway/kafka/server.ts'
