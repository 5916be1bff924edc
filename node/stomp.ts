/** The entry point `grapevine/stomp`, which serves a peer to STOMP clients. */
export { type StompOptions, type StompServer, serveStomp } from './gateway/stomp/server.ts'
