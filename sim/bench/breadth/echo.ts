import type { Echo, Inbox, Lane } from './client.ts'

/** Request and reply through two objects, one for each direction. Takes one request at a time. */
export async function echoThrough(lane: Lane, name: string, bytesMax: number): Promise<Echo> {
  const requests = `${name}q`
  const replies = `${name}r`
  for (const each of [requests, replies]) await lane.declare(each)
  const ask = lane.sender(requests, bytesMax)
  const answer = lane.sender(replies, bytesMax)
  const unsettled: Promise<unknown>[] = []
  const errors: unknown[] = []
  let reply: PromiseWithResolvers<string> | undefined
  const fail = (error: unknown) => {
    errors.push(error)
    reply?.reject(error)
  }
  const inboxOf = (onBody: (body: string) => Promise<unknown> | undefined): Inbox => ({
    count: Number.POSITIVE_INFINITY,
    take: (body, acked) => void unsettled.push(Promise.all([onBody(body), acked]).catch(fail)),
    fail,
  })
  const stops = [
    await lane.consume(requests, inboxOf(answer)),
    await lane.consume(
      replies,
      inboxOf((body) => void reply?.resolve(body)),
    ),
  ]
  return {
    request(body) {
      reply = Promise.withResolvers()
      unsettled.push(ask(body).catch(fail))
      return reply.promise
    },
    async stop() {
      await Promise.all(unsettled)
      if (errors.length > 0) throw errors[0]
      await Promise.all(stops.map((stop) => stop()))
    },
  }
}
