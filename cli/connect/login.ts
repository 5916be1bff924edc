/** Finds the credentials for `--api`. They come from the environment, because others can see a command line. */
import { readFile } from 'node:fs/promises'
import { type ConnectOptions, GrapevineError, type LoginOptions } from '../../node/index.ts'
import { tokenIn } from './folder.ts'

export type Login = ConnectOptions | LoginOptions

/**
 * `address` is `[https://][USER@]HOST:PORT`. Returns undefined if it names no user and there is no token. Throws
 * `InvalidOption`.
 */
export async function loginAt(address: string, folder: string): Promise<Login | undefined> {
  const [, scheme = '', user, host] = /^(https?:\/\/)?(?:(.*)@)?(.*)$/s.exec(address) ?? []
  const place = { api: `${scheme}${host}`, ca: await authorityIn(process.env.GRAPEVINE_CA) }
  if (user === undefined) {
    const token = process.env.GRAPEVINE_TOKEN || (await tokenIn(folder))
    return token ? { ...place, token } : undefined
  }
  const password = process.env.GRAPEVINE_PASSWORD
  if (password && !user.includes(':')) return { ...place, user, password }
  const sentence = '--api takes only the name of a user, as in USER@HOST:PORT: put the password in GRAPEVINE_PASSWORD'
  throw new GrapevineError('InvalidOption', sentence, { option: 'api' })
}

async function authorityIn(path: string | undefined): Promise<string | undefined> {
  if (!path) return undefined
  return readFile(path, 'utf8').catch((error: Error) => {
    throw new GrapevineError('InvalidOption', `GRAPEVINE_CA cannot be read: ${error.message}`, { option: 'ca' }, error)
  })
}
