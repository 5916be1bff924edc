import { defaultNamespace } from '../../base/wire/namespace.ts'

const prefix = 'vhost:'

/**
 * Returns the namespace for the host that a client names when it connects. Most clients put the name of the machine
 * there, so only a host of the form `vhost:NAME` selects a namespace.
 */
export function namespaceOfHost(host: string | undefined): string {
  return host?.startsWith(prefix) ? host.slice(prefix.length) : defaultNamespace
}
