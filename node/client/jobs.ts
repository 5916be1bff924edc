/** The calls of `queue.job(id)` over the local API. */

import { setTimeout as sleep } from 'node:timers/promises'
import { isError } from '../base/errors.ts'
import { limits } from '../base/limits.ts'
import type { TopicName } from '../base/types.ts'
import type { JobCalls } from '../messaging/job/handle.ts'
import type { JobAnswer } from '../messaging/lending/calls.ts'
import { isPeerGone } from './link.ts'
import type { RemoteOwner } from './owner.ts'
import type { SettingsSender } from './settings-sender.ts'
import { connectionClosed } from './socket.ts'

/** `settings` gives the peer the settings of the application's queue object, as each other call does. */
export function remoteJobs(owner: RemoteOwner, queue: TopicName, settings: SettingsSender): JobCalls {
  const ref = { queue, options: {} }
  const status = (id: string, waitMs: number, signal?: AbortSignal): Promise<JobAnswer> =>
    settings.send((options) => owner.ask('POST /v1/queue/job', { queue, options, id, waitMs }, signal))
  const { link } = owner
  const poll: JobCalls['poll'] = async (id, waitMs, given) => {
    const stop = new AbortController()
    const signal = AbortSignal.any([stop.signal, ...(given ? [given] : [])])
    const waiting = owner.adopt({ close: () => stop.abort(connectionClosed()) })
    try {
      for (let tries = 0; ; tries++) {
        const answer = await status(id, waitMs, signal).catch(async (error) => {
          signal.throwIfAborted()
          if (isError(error, 'NoMajority')) await sleep(limits.logTickMs)
          else if (isPeerGone(error)) await link.wait(waiting, error, tries, signal)
          else throw error
          return undefined
        })
        if (answer === undefined) continue
        link.found(waiting)
        return answer
      }
    } finally {
      link.leave(waiting)
      owner.release(waiting)
    }
  }
  return {
    status,
    poll,
    children: (id, from) => owner.ask('POST /v1/queue/job/children', { ...ref, id, from }),
    async cancel(id) {
      const asking = settings.send((options) => owner.askOpen('POST /v1/queue/job/cancel', { queue, options, id }))
      return (await asking).isCancelled
    },
    retry: async (id) => (await owner.askOpen('POST /v1/queue/job/retry', { ...ref, id })).isRetried,
  }
}
