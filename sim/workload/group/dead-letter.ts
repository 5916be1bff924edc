/** Reads the dead letters of a topic's groups. The headers of each dead letter identify the original record. */
import { payloadId } from '../../payload.ts'
import type { Stage, StagePeer } from '../stage.ts'

export async function readDead({ history }: Stage, { peer }: StagePeer, topic: string): Promise<void> {
  const dead = deadLetterOf(topic)
  const subscription = peer.topic<Uint8Array>(dead, { codec: 'bytes' }).subscribe({ from: 'earliest' })
  for await (const { headers, time, value } of subscription) {
    const about = (what: string) => String(headers[`grapevine-dead-${what}`])
    history.groups.dead.push({
      group: `${about('topic')}/${about('group')}`,
      id: payloadId(value),
      feed: about('feed'),
      index: Number(about('index')),
      reason: about('reason'),
      attempts: Number(about('attempts')),
      time,
    })
  }
}

function deadLetterOf(topic: string): string {
  return `${topic}.dead`
}
