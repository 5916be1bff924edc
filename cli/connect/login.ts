/** Finds the credentials for `--api`. They come from the environment, because others can see a command line. */
import { authorityIn, passwordMissing, splitLogin } from '../../node/client/environment.ts'
import type { ConnectOptions, LoginOptions } from '../../node/index.ts'
import { tokenIn } from './folder.ts'

export type Login = ConnectOptions | LoginOptions

/**
 * `address` is `[https://][USER@]HOST:PORT`. Returns undefined if it names no user and there is no token. Throws
 * `InvalidOption`.
 */
export async function loginAt(address: string, folder: string | undefined): Promise<Login | undefined> {
  const { api, user } = splitLogin(address)
  const place = { api, ca: await authorityIn(process.env.GRAPEVINE_CA) }
  if (user === undefined) {
    const token = process.env.GRAPEVINE_TOKEN || (folder && (await tokenIn(folder)))
    return token ? { ...place, token } : undefined
  }
  const password = process.env.GRAPEVINE_PASSWORD
  if (!password) throw passwordMissing()
  return { ...place, user, password }
}
