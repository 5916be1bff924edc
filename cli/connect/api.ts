/** Opens the local API with the token and port of the previous run, so that clients can reconnect after a restart. */

import { type Gateway, GrapevineError, type Peer, startGateway } from '../../node/index.ts'
import type { ListenerOptions } from '../../node/serve.ts'
import { lastApiIn, tokenIn } from './folder.ts'

type Tls = { cert: string; key: string }

const onLoopback = /^(localhost|127\.[\d.]+|\[::1\]):/

/** `folder` is the data directory, or null for a peer in memory. `listen` is `--api`. Throws like `startGateway`. */
export async function openApi(
  peer: Peer,
  folder: string | null,
  listen?: string,
  { tls, oidc }: Pick<ListenerOptions, 'tls' | 'oidc'> = {},
): Promise<Gateway> {
  // A token or address that cannot be read, for example after a start with `sudo`, is replaced with a new one.
  const known = <T>(read: (folder: string) => Promise<T>) =>
    folder === null ? undefined : read(folder).catch(() => undefined)
  // GRAPEVINE_TOKEN can set the token, because a peer in memory has no directory where commands could read it.
  const token = process.env.GRAPEVINE_TOKEN?.trim() || (await known(usableTokenIn))
  const remote = remoteOf(listen, tls)
  const options = { peer, remote, oidc, ...(token && { token }) }
  if (listen !== undefined && remote === undefined)
    return startGateway({ ...options, listen: listen.replace(/\?plain$/, ''), plain: listen.endsWith('?plain') })
  const last = await known(lastApiIn)
  // The local listener must leave the port of the remote one free.
  const isFree = last !== undefined && last.split(':').at(-1) !== remote?.listen.split(':').at(-1)
  // If the last address is unusable, a free port is taken. Any other failure recurs below.
  const again = isFree && (await startGateway({ ...options, listen: last }).catch(() => undefined))
  return again || startGateway(options)
}

/** Returns only a whole token of the kind that a peer makes, because a damaged one may be easy to guess. */
async function usableTokenIn(folder: string): Promise<string | undefined> {
  return /^[\da-f]{64}$/.exec((await tokenIn(folder)) ?? '')?.[0]
}

/** Returns the token for the log, or a placeholder if the user has chosen it or if it works from other machines. */
export function shownTokenOf({ token, remote }: Gateway, listen: string | undefined): string {
  if (process.env.GRAPEVINE_TOKEN?.trim()) return '…  # as for this peer'
  const isLocal = remote === undefined && (listen === undefined || onLoopback.test(listen))
  return isLocal ? token : '…  # choose a token, and start this peer with it too'
}

/** Commands on this machine cannot verify the certificate, so they keep a listener of their own on loopback. */
function remoteOf(given: string | undefined, tls: Tls | undefined): { listen: string; tls: Tls } | undefined {
  if (given === undefined || given.endsWith('?plain')) return undefined
  const listen = given.replace(/\?tls$/, '')
  if (listen === given && (tls === undefined || onLoopback.test(listen))) return undefined
  if (tls !== undefined) return { listen, tls }
  throw new GrapevineError('InvalidOption', `--api ${given} needs --tls-cert and --tls-key`, { option: 'tls' })
}
