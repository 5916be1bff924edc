/** Completes the options of `connectPeer` from the variables that the command reads. An option wins over a variable. */
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { z } from 'zod'
import { optionError } from '../base/errors.ts'
import { expecting, isSystemError } from '../base/tasks.ts'
import { jsonOf } from '../base/wire/json.ts'
import type { ClusterAccess } from './endpoint.ts'

/** Rejects with `InvalidOption`. */
export async function withEnvironment<T extends Partial<ClusterAccess>>(given: T): Promise<T & ClusterAccess> {
  const { GRAPEVINE_API, GRAPEVINE_DATA, GRAPEVINE_TOKEN, GRAPEVINE_PASSWORD, GRAPEVINE_CA } = process.env
  const local = GRAPEVINE_DATA ? await peerIn(GRAPEVINE_DATA) : {}
  const named = GRAPEVINE_API ? splitLogin(GRAPEVINE_API) : { api: local.api, user: undefined }
  const api = given.api ?? named.api
  if (api === undefined) {
    const advice = 'give `api` and `token`, set GRAPEVINE_API, or run the program with `grapevine dev -- COMMAND`'
    throw optionError('api', `api is missing: ${advice}`)
  }
  const ca = given.ca ?? (await authorityIn(GRAPEVINE_CA))
  // The credentials for one peer must not go to another.
  if (named.api !== undefined && api !== named.api) return { ...given, api, ca }
  const user = given.user ?? (given.token === undefined ? named.user : undefined)
  if (user !== undefined) return { ...given, api, ca, user, password: given.password ?? GRAPEVINE_PASSWORD }
  return { ...given, api, ca, token: given.token ?? (GRAPEVINE_TOKEN || local.token) }
}

/** Splits `[https://][USER@]HOST:PORT`. Throws `InvalidOption` if the address has a password. */
export function splitLogin(address: string): { api: string; user: string | undefined } {
  const [, scheme = '', user, host] = /^(https?:\/\/)?(?:(.*)@)?(.*)$/s.exec(address) ?? []
  if (user?.includes(':')) throw passwordMissing()
  return { api: `${scheme}${host}`, user }
}

export function passwordMissing(): Error {
  const sentence = '--api takes only the name of a user, as in USER@HOST:PORT: put the password in GRAPEVINE_PASSWORD'
  return optionError('api', sentence)
}

/** Rejects with `InvalidOption`. */
export async function authorityIn(path: string | undefined): Promise<string | undefined> {
  if (!path) return undefined
  return readFile(path, 'utf8').catch((error: Error) => {
    throw optionError('ca', `GRAPEVINE_CA cannot be read: ${error.message}`)
  })
}

async function peerIn(folder: string): Promise<{ api?: string | undefined; token?: string | undefined }> {
  const read = (name: string) => readFile(join(folder, name), 'utf8').catch(expecting(isSystemError))
  return { ...jsonOf(await read('peer.json'), z.object({ api: z.string() })), token: await read('token') }
}
