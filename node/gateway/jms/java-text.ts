/** Java's modified UTF-8, which encodes each UTF-16 unit on its own, and the character 0 as two bytes. */
import { isUtf8 } from 'node:buffer'

/** Matches the characters that the two encodings write differently. */
const differing = /[\0\ud800-\udfff]/

export function javaBytesOf(text: string): Buffer {
  if (!differing.test(text)) return Buffer.from(text)
  const bytes = Buffer.allocUnsafe(3 * text.length)
  let length = 0
  for (let at = 0; at < text.length; at++) {
    const unit = text.charCodeAt(at)
    if (unit > 0 && unit < 0x80) {
      bytes[length++] = unit
      continue
    }
    if (unit >= 0x800) bytes[length++] = 0xe0 | (unit >> 12)
    bytes[length++] = unit >= 0x800 ? 0x80 | ((unit >> 6) & 0x3f) : 0xc0 | (unit >> 6)
    bytes[length++] = 0x80 | (unit & 0x3f)
  }
  return bytes.subarray(0, length)
}

/** Never throws. Invalid bytes become arbitrary characters. */
export function javaTextIn(bytes: Buffer): string {
  if (isUtf8(bytes)) return bytes.toString()
  const units = Buffer.allocUnsafe(2 * bytes.length)
  let [at, length] = [0, 0]
  const tail = () => (bytes[at++] ?? 0) & 0x3f
  while (at < bytes.length) {
    const lead = bytes[at++] as number
    const unit =
      lead < 0xc0 ? lead : lead < 0xe0 ? ((lead & 0x1f) << 6) | tail() : ((lead & 0xf) << 12) | (tail() << 6) | tail()
    length = units.writeUInt16LE(unit, length)
  }
  return units.toString('utf16le', 0, length)
}

/** Converts modified UTF-8 to UTF-8. Most texts are the same in both, and are not copied. */
export function fromJavaBytes(bytes: Buffer): Buffer {
  return isUtf8(bytes) ? bytes : Buffer.from(javaTextIn(bytes))
}

export function toJavaBytes(bytes: Buffer): Buffer {
  const isSame = isUtf8(bytes) && ![0, 0xf0, 0xf1, 0xf2, 0xf3, 0xf4].some((lead) => bytes.includes(lead))
  return isSame ? bytes : javaBytesOf(bytes.toString())
}
