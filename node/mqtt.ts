/** The entry point `grapevine/mqtt`, which serves a peer to MQTT clients. */
export { type MqttOptions, type MqttServer, serveMqtt } from './gateway/mqtt/server.ts'
