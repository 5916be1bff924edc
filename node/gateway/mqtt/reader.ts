/**
 * Splits a client's bytes into packets, and decodes them. The size of a packet is checked before it is buffered. The
 * parser of `mqtt-packet` only ever sees whole packets, so all connections share one.
 */
import { parser as newParser, type Packet } from 'mqtt-packet'
import { limits } from '../../base/limits.ts'
import type { Budget } from '../kit/budget.ts'
import { MqttError } from './errors.ts'
import { plainPacketOf } from './plain-packets.ts'
import { isSafeText } from './text.ts'

const parser = newParser() as ReturnType<typeof newParser> & { settings: object }
let parsed: Packet | (Error & { code?: unknown }) | undefined
const onParsed = (result: typeof parsed): void => {
  parsed = result
}
parser.on('packet', onParsed)
parser.on('error', onParsed)

const connectByte = 0x10
const replacement = '\uFFFD'

export class PacketReader {
  /** The protocol level of the connection: 3 for MQTT 3.1, 4 for 3.1.1, and 5. It is 0 before the first packet. */
  version = 0
  #settings: object = {}
  readonly #budget: Pick<Budget, 'keep' | 'release' | 'onProgress'>
  /** The beginning of a fixed header whose length is incomplete. */
  #head: Buffer | undefined
  /** A packet that has partly arrived. It is one buffer, because many tiny chunks would take far more memory. */
  #partial: { bytes: Buffer; filled: number; size: number } | undefined

  constructor(budget: Pick<Budget, 'keep' | 'release' | 'onProgress'>) {
    this.#budget = budget
  }

  /** Calls `onPacket` with each complete packet and its bytes. Throws `MqttError`. */
  read(received: Buffer, onPacket: (packet: Packet, bytes: Buffer) => void): void {
    const chunk = this.#head === undefined ? received : Buffer.concat([this.#head, received])
    this.#head = undefined
    for (let at = 0; at < chunk.length; ) {
      const size = this.#partial?.size ?? this.#sizeAt(chunk, at)
      if (size === undefined) {
        this.#head = Buffer.from(chunk.subarray(at))
        return
      }
      const piece = chunk.subarray(at, at + size - (this.#partial?.filled ?? 0))
      at += piece.length
      const bytes = piece.length === size ? piece : this.#collect(piece, size)
      if (bytes !== undefined) onPacket(this.#decode(bytes), bytes)
    }
  }

  #sizeAt(chunk: Buffer, start: number): number | undefined {
    if (this.version === 0 && chunk[start] !== connectByte)
      throw new MqttError('protocolError', 'the first packet is not CONNECT')
    let length = 0
    for (let count = 1; count <= 4; count++) {
      const byte = chunk[start + count]
      if (byte === undefined) return undefined
      length += (byte & 127) * 128 ** (count - 1)
      if (byte >= 128) continue
      const most = this.version === 0 ? limits.mqttConnectBytesMax : limits.mqttPacketBytesMax
      if (length + count + 1 > most) throw new MqttError('tooLarge', `a packet can have at most ${most} bytes`)
      return length + count + 1
    }
    throw new MqttError('malformed', 'the length of a packet has more than four bytes')
  }

  /** Adds a piece to the partial packet, and returns the packet once it is complete. */
  #collect(piece: Buffer, size: number): Buffer | undefined {
    const partial = this.#partial ?? { bytes: Buffer.alloc(0), filled: 0, size }
    const filled = partial.filled + piece.length
    if (filled > partial.bytes.length) {
      const grown = Buffer.allocUnsafe(Math.min(size, 2 * filled))
      this.#budget.keep(grown.length - partial.bytes.length)
      partial.bytes.copy(grown, 0, 0, partial.filled)
      partial.bytes = grown
    }
    piece.copy(partial.bytes, partial.filled)
    partial.filled = filled
    this.#budget.onProgress()
    this.#partial = filled < size ? partial : undefined
    if (filled < size) return undefined
    this.#budget.release(size)
    return partial.bytes
  }

  #decode(bytes: Buffer): Packet {
    const plain = plainPacketOf(bytes, this.version)
    if (plain !== undefined) return plain
    parser.settings = this.#settings
    parser.parse(bytes)
    const packet = parsed
    parsed = undefined
    if (packet === undefined || packet instanceof Error) {
      const isVersion = packet?.message === 'Invalid protocol version'
      throw new MqttError(isVersion ? 'unsupportedVersion' : 'malformed', packet?.message ?? 'a packet is malformed')
    }
    if (packet.cmd === 'connect' && this.version === 0) {
      const { protocolVersion = 4, bridgeMode } = packet as typeof packet & { bridgeMode?: boolean }
      this.version = protocolVersion
      this.#settings = { protocolVersion, bridgeMode }
    }
    for (const text of namesIn(packet)) checkText(text, bytes)
    return packet
  }
}

function namesIn(packet: Packet): readonly string[] {
  if (packet.cmd === 'publish') return [packet.topic]
  if (packet.cmd === 'subscribe') return packet.subscriptions.map(({ topic }) => topic)
  if (packet.cmd === 'unsubscribe') return packet.unsubscriptions
  return packet.cmd === 'connect' ? [packet.clientId, packet.username ?? '', packet.will?.topic ?? ''] : []
}

/** The parser replaces invalid UTF-8, so a text with a replacement character must occur as such in the packet. */
function checkText(text: string, bytes: Buffer): void {
  if (!isSafeText(text) || (text.includes(replacement) && !bytes.includes(text)))
    throw new MqttError('malformed', 'a name has control characters, or is not UTF-8')
}
