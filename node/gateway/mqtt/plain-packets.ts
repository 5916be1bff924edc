/** Decodes the usual forms of the two frequent packets. `mqtt-packet` takes several times as long for them. */
import type { Packet, QoS } from 'mqtt-packet'
import { isSafeText } from './text.ts'

const [publishType, pubackByte] = [3, 0x40]

/** `bytes` is one whole packet. Returns undefined for any packet with properties, other characters or an error. */
export function plainPacketOf(bytes: Buffer, version: number): Packet | undefined {
  const first = bytes[0] as number
  if (first === pubackByte && bytes[1] === 2)
    return { cmd: 'puback', messageId: bytes.readUInt16BE(2), reasonCode: version === 5 ? 0 : undefined }
  const qos = (first >> 1) & 3
  if (first >> 4 !== publishType || qos === 3) return undefined
  let start = 2
  while ((bytes[start - 1] as number) >= 128) start++
  if (start + 2 > bytes.length) return undefined
  const topicEnd = start + 2 + bytes.readUInt16BE(start)
  const bodyAt = topicEnd + (qos > 0 ? 2 : 0) + (version === 5 ? 1 : 0)
  if (bodyAt > bytes.length || (version === 5 && bytes[bodyAt - 1] !== 0)) return undefined
  const topic = bytes.toString('utf8', start + 2, topicEnd)
  if (topic.includes('\ufffd') || !isSafeText(topic)) return undefined
  return {
    cmd: 'publish',
    qos: qos as QoS,
    retain: (first & 1) !== 0,
    dup: (first & 8) !== 0,
    topic,
    messageId: qos > 0 ? bytes.readUInt16BE(topicEnd) : undefined,
    payload: bytes.subarray(bodyAt),
  }
}
