/** Opens the local API with the token and port of the previous run, so that clients can reconnect after a restart. */
import { type Gateway, type Peer, startGateway } from '../node/index.ts'
import { lastApiIn, tokenIn } from './folder.ts'

/** `folder` is the data directory, or null for a peer in memory. `listen` is `--api`. Throws like `startGateway`. */
export async function openApi(peer: Peer, folder: string | null, listen?: string): Promise<Gateway> {
  // A token or address that cannot be read, for example after a start with `sudo`, is replaced with a new one.
  const known = <T>(read: (folder: string) => Promise<T>) =>
    folder === null ? undefined : read(folder).catch(() => undefined)
  // GRAPEVINE_TOKEN can set the token, because a peer in memory has no directory where commands could read it.
  const token = process.env.GRAPEVINE_TOKEN?.trim() || (await known(tokenIn))
  const options = { peer, ...(token && { token }) }
  if (listen !== undefined)
    return startGateway({ ...options, listen: listen.replace(/\?plain$/, ''), plain: listen.endsWith('?plain') })
  const last = await known(lastApiIn)
  // If the last address is unusable, a free port is taken. Any other failure recurs below.
  const again = last && (await startGateway({ ...options, listen: last }).catch(() => undefined))
  return again || startGateway(options)
}
