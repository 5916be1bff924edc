/** The entry point `grapevine/openwire`, which serves a peer to ActiveMQ's JMS clients. */
export { type OpenWireOptions, type OpenWireServer, serveOpenWire } from './gateway/openwire/server.ts'
