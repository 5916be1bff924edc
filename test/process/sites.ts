/** Starts `site-program.ts` on a host in a network namespace, and calls it. */
import { once } from 'node:events'
import { join } from 'node:path'
import type { NetworkHost } from '../../sim/real/hosts/network.ts'
import type { TestTools } from '../helper/suite.ts'

export type SitePeer = Awaited<ReturnType<typeof startOn>>

export const patienceMs = 60_000

export async function startOn({ use, dir }: TestTools, host: NetworkHost, options: object, env: object = {}) {
  const all = { data: dir(), listen: ['/ip4/0.0.0.0/tcp/4001'], ...options }
  const child = host.spawn([process.execPath, join(import.meta.dirname, 'site-program.ts'), JSON.stringify(all)], {
    env: { ...process.env, ...env },
    stdio: ['ignore', 'inherit', 'inherit', 'ipc'],
  })
  const ended = once(child, 'close')
  const kill = async () => {
    child.kill('SIGKILL')
    await ended
  }
  use(kill)
  const waiting = new Map()
  const answerTo = (id: number) => {
    waiting.set(id, Promise.withResolvers())
    return Promise.race([waiting.get(id).promise, ended.then(() => Promise.reject(new Error('the peer has ended')))])
  }
  child.on('message', ({ id, result, error }) =>
    error ? waiting.get(id).reject(new Error(error)) : waiting.get(id).resolve(result),
  )
  await answerTo(0)
  const call = (name: string, argument?: unknown) => {
    child.send({ id: waiting.size, name, argument })
    return answerTo(waiting.size)
  }
  return { id: (await call('status')).id, call, kill }
}

/** Returns the entry of `other` in the list of friends of `peer`. */
export async function friendOf(peer: SitePeer, other: SitePeer) {
  return (await peer.call('friends')).find(({ id }) => id === other.id)
}
