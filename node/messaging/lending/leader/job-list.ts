/** Lists the jobs in one state. The leader knows only the hashes of their ids, so it reads their records. */

import { limits } from '../../../base/limits.ts'
import { sendHeaders } from '../../../base/message/headers.ts'
import type { JobStatus } from '../../../base/types/job.ts'
import type { JobsPage, JobsRequest } from '../calls.ts'
import { statusIn } from './endings.ts'
import type { JobPlace } from './jobs.ts'
import type { QueueLeader } from './leader.ts'

export async function listJobs(leader: QueueLeader, { state, from, max }: JobsRequest): Promise<JobsPage> {
  const { jobs, logReader } = leader
  leader.act()
  await leader.state.store.saved()
  leader.assertCurrent()
  const places = jobs.placesIn({ state, from, max: max + 1 })
  const byOffset = new Map(places.slice(0, max).map((place) => [place.at, place]))
  const found: { id: string | undefined; of: number; status: Omit<JobStatus, 'id'> }[] = []
  let next = places[max]?.at
  let bytes = 0
  await logReader.each(byOffset.keys(), leader.committedEnd, (offset, { records }, at) => {
    if (bytes >= limits.queueResponseBytes) {
      next = offset
      return 'stop'
    }
    const { of } = byOffset.get(offset) as JobPlace
    const value = records.value(at)
    const status = of === offset ? jobs.openStatusOf(offset) : statusIn(Buffer.from(value).toString())
    if (status?.state === state) found.push({ id: records.headers(at, sendHeaders.job)[sendHeaders.job], of, status })
    bytes += value.length
    return undefined
  })
  const listed: JobStatus[] = []
  for (const { id: named, of, status } of found) {
    const id = named ?? (await idAt(leader, of))
    if (id !== undefined) listed.push({ id, ...status })
  }
  return { jobs: listed, next }
}

/** For an ending that does not name its job. Resolves with undefined if the log no longer has the message. */
async function idAt({ logReader, partition, committedEnd }: QueueLeader, offset: number): Promise<string | undefined> {
  let id: string | undefined
  if (offset < partition.start) return undefined
  await logReader.each([offset], committedEnd, (_, { records }, at) => {
    id = records.headers(at, sendHeaders.job)[sendHeaders.job]
  })
  return id
}
