/**
 * Pulsar's frames. Only `send` and `message` have an entry:
 *
 *   frame = size u32 | commandSize u32 | command | [0x0e01 | checksum u32] | [entry]
 */
import { crc32c } from '../../base/wire/block.ts'
import { WireError } from '../../base/wire/error.ts'
import { decodeMessage, encodeMessage, type Fields, type Message } from '../../base/wire/pulsar-fields.ts'
import { commands } from './commands.ts'

export type CommandName = keyof typeof commands
export type Command<N extends CommandName> = Message<(typeof commands)[N][1]>

export interface Entry {
  readonly entry: Buffer
  /** The CRC-32C of the entry. */
  readonly checksum: number
}

export interface Payload {
  /** The bytes after the command. */
  readonly rest: Buffer
  /** Whether the memory before `rest` may be overwritten with the header of a block. */
  readonly hasRoom: boolean
}

export interface Frame extends Payload {
  readonly name: CommandName
  readonly command: object
}

const checksumMark = 0x0e01
const checksumBytes = 6
const enclosing: Fields = { type: [1, 'int', 'required'], ...commands }
const names = new Map(Object.entries(commands).map(([name, [type]]) => [type as number, name as CommandName]))

/** `bytes` is a frame without its size. Throws `WireError`. */
export function decodeFrame(bytes: Buffer, hasRoom = false): Frame {
  if (bytes.length < 4) throw new WireError('a frame has no command')
  const end = 4 + bytes.readUInt32BE()
  const message: Record<string, unknown> = decodeMessage(enclosing, bytes, 4, end)
  const name = names.get(message.type as number)
  if (name === undefined) throw new WireError(`the command ${message.type} is not supported`)
  // Some clients leave out a command that has no fields. Decoding no bytes refuses any other command.
  const command = (message[name] as object | undefined) ?? decodeMessage(commands[name][1] as Fields, bytes, 0, 0)
  return { name, command, rest: bytes.subarray(end), hasRoom }
}

/** Returns undefined if the checksum is wrong. Very old clients send no checksum. */
export function entryOf({ rest }: Payload): Entry | undefined {
  if (rest.length < checksumBytes || rest.readUInt16BE() !== checksumMark) return withChecksum(rest)
  const checked = withChecksum(rest.subarray(checksumBytes))
  return checked.checksum === rest.readUInt32BE(2) ? checked : undefined
}

export function withChecksum(entry: Buffer): Entry {
  return { entry, checksum: crc32c(entry) }
}

/** Encodes a frame up to its entry. The caller sends the entry next, so that the entry is not copied. */
export function encodeFrame<N extends CommandName>(name: N, command: Command<N>, entry?: Entry): Buffer {
  const after = entry === undefined ? 0 : checksumBytes
  const frame = encodeMessage(enclosing, { type: commands[name][0], [name]: command } as never, 8, after)
  frame.writeUInt32BE(frame.length - 4 + (entry?.entry.length ?? 0))
  frame.writeUInt32BE(frame.length - 8 - after, 4)
  if (entry !== undefined) frame.writeUInt32BE(entry.checksum, frame.writeUInt16BE(checksumMark, frame.length - after))
  return frame
}
