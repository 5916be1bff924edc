/** Explains why a connection to an end has failed, in the terms of the command's options. */
import type { End } from './migration.ts'

/** Returns the cause and the remedy if TLS has failed, and otherwise undefined. */
export function tlsProblemOf({ isGrapevine }: End, { code = '', message }: NodeJS.ErrnoException): string | undefined {
  const address = isGrapevine ? '--via' : 'the URL'
  if (code === 'ERR_TLS_CERT_ALTNAME_INVALID') return `${message.trim()}: use one of its names in ${address}`
  if (/^(EPROTO|ERR_SSL_WRONG_VERSION)/.test(code)) return `the port does not speak TLS: check the scheme of ${address}`
  if (!/CERT|SIGNATURE/.test(code)) return undefined
  // Node adds advice of its own after a semicolon.
  const [reason] = message.split(';')
  return `its certificate is not trusted (${reason}): give its authority in ${isGrapevine ? 'GRAPEVINE_CA' : '--tls-ca'}`
}

export const passwordVariable = 'GRAPEVINE_MIGRATE_PASSWORD'

/** Says where the user and the password of an end come from. */
export function loginAdviceOf({ isGrapevine }: End): string {
  return isGrapevine
    ? 'name the user in --via, and put the password in GRAPEVINE_PASSWORD'
    : `name the user in the URL, and put the password in ${passwordVariable} or --password-file`
}
