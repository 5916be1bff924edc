/**
 * Encodes, signs and compares registry entries. The peer that writes an entry signs it. The signature covers the text
 * 'grapevine entry 1\n' followed by the bytes of the `entry` field.
 *
 *   message SignedEntry { bytes entry = 1; bytes signature = 2; }
 *   message Entry { bytes key = 1; string name = 2; uint64 time = 3; uint32 tick = 4; string value = 5;
 *                   string history = 6; }   // see fields.ts
 */
import { GrapevineError } from '../../base/errors.ts'
import { limits } from '../../base/limits.ts'
import type { PeerId } from '../../base/types.ts'
import { buffer, sha256 } from '../../base/wire/bytes.ts'
import { WireError } from '../../base/wire/error.ts'
import { peerIdOf, type SigningKey, verifySignature } from '../../base/wire/key.ts'
import { MessageReader, MessageWriter } from '../../base/wire/protobuf.ts'
import type { Stamp } from '../../storage/feed/hlc.ts'

export interface Entry extends Stamp {
  readonly name: string
  readonly value: string
  /** When each field of the value last changed. Undefined if the entry replaces all fields. */
  readonly history?: string | undefined
  readonly author: PeerId
  readonly bytes: Uint8Array
}

const domain = Buffer.from('grapevine entry 1\n')
/** Names must not contain control characters, because they are printed on terminals. */
const printable = /^\P{C}+$/u

export function signEntry(name: string, value: string, stamp: Stamp & Pick<Entry, 'history'>, key: SigningKey): Entry {
  const { time, tick, history } = stamp
  const body = new MessageWriter().bytes(1, key.publicKey).text(2, name).int(3, time).int(4, tick).text(5, value)
  const entry = (history === undefined ? body : body.text(6, history)).finish()
  const bytes = new MessageWriter()
    .bytes(1, entry)
    .bytes(2, key.sign(Buffer.concat([domain, entry])))
    .finish()
  // The writer returns a view of a pooled buffer, which the entry would keep in memory.
  const signed = { name, value, time, tick, author: peerIdOf(key.publicKey), bytes: new Uint8Array(bytes) }
  return history === undefined ? signed : { ...signed, history }
}

/**
 * Checks an entry that we are about to write. Throws `InvalidOption` if other peers would refuse the entry, or if the
 * rules for its kind have found a `problem`.
 */
export function checkOwnEntry({ name, time, bytes }: Entry, problem: string | undefined): void {
  const { registryEntryBytesMax: bytesMax, timeMsMax } = limits
  const refusal = (message: string) => new GrapevineError('InvalidOption', message, { option: name })
  if (bytes.length > bytesMax)
    throw refusal(`the settings of ${name} take ${bytes.length} bytes: at most ${bytesMax} are allowed`)
  const reason = printable.test(name) ? problem : 'its name has characters that cannot be printed'
  if (reason !== undefined) throw refusal(`${JSON.stringify(name)} cannot be saved: ${reason}`)
  if (time > timeMsMax) throw refusal(`${name} cannot be changed: its last change has the highest possible timestamp`)
}

/** Decodes an entry and checks its size and structure, but not its signature. Throws `WireError`. */
export function openEntry(bytes: Uint8Array): Entry {
  if (bytes.length > limits.registryEntryBytesMax) throw new WireError('an entry of the registry is too large')
  const own = new Uint8Array(bytes)
  const fields = new MessageReader(new MessageReader(own).bytes(1))
  const entry = {
    name: fields.text(2),
    value: fields.text(5),
    ...(fields.has(6) && { history: fields.text(6) }),
    time: fields.int(3),
    tick: fields.int(4),
    author: peerIdOf(fields.bytes(1, 32)),
    bytes: own,
  }
  if (!printable.test(entry.name)) throw new WireError('an entry of the registry has no valid name')
  if (entry.time > limits.timeMsMax) throw new WireError('an entry of the registry is from beyond any date')
  return entry
}

export function isEntrySigned({ bytes }: Entry): boolean {
  const outer = new MessageReader(bytes)
  const entry = outer.bytes(1)
  const author = new MessageReader(entry).bytes(1, 32)
  return verifySignature(author, Buffer.concat([domain, entry]), outer.bytes(2))
}

/** Compares two entries by timestamp and then by author, so that all peers pick the same winner. */
export function isNewer(entry: Entry, than: Entry | undefined): boolean {
  if (than === undefined) return true
  if (entry.time !== than.time) return entry.time > than.time
  if (entry.tick !== than.tick) return entry.tick > than.tick
  if (entry.author !== than.author) return entry.author > than.author
  // The same author signed two values with the same timestamp. Compare the bytes to break the tie.
  return buffer(entry.bytes).compare(than.bytes) > 0
}

/** Returns the entry's fingerprint. The fingerprint of a bucket is the XOR of these values. */
export function printOf({ bytes }: Entry): Uint8Array {
  return sha256(bytes)
}
