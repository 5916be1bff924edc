/** The entry point `grapevine/schema-registry`, which serves a peer's schemas through Confluent's API. */
export {
  type SchemaRegistryOptions,
  type SchemaRegistryServer,
  serveSchemaRegistry,
} from './gateway/schema-registry/server.ts'
