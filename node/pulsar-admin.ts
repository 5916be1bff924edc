/** The entry point for Pulsar's admin API. */
export { type PulsarAdminOptions, type PulsarAdminServer, servePulsarAdmin } from './gateway/pulsar-admin/server.ts'
