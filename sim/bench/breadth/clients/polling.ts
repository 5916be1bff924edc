import type { Inbox, Stop } from '../client.ts'

export interface Polled {
  bodies: string[]
  ack(): Promise<unknown>
}

/** Keeps `pollers` requests running. Each poller acknowledges its messages before it asks again. */
export async function polling(inbox: Inbox, pollers: number, poll: () => Promise<Polled>): Promise<Stop> {
  let wanted = inbox.count
  const work = async () => {
    while (wanted > 0) {
      const { bodies, ack } = await poll()
      if (bodies.length === 0) continue
      wanted -= bodies.length
      const acked = ack()
      for (const body of bodies) inbox.take(body, acked)
      await acked
    }
  }
  Promise.all(Array.from({ length: pollers }, work)).catch(inbox.fail)
  return () => {
    wanted = 0
  }
}
