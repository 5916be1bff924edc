/** The entry point `grapevine/pulsar`, which serves a peer to Pulsar's clients. */
export { type PulsarOptions, type PulsarServer, servePulsar } from './gateway/pulsar/server.ts'
