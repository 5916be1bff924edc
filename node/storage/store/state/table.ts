/**
 * Checks the blocks of a LevelDB table, which LevelDB itself reads unchecked.
 *
 *     table = blocks | footer of 48 bytes        block = data | masked crc32c of the data, u32 little endian
 */
const footerBytes = 48
const crcTable = Int32Array.from({ length: 256 }, (_, byte) => {
  let crc = byte
  for (let bit = 0; bit < 8; bit++) crc = crc & 1 ? (crc >>> 1) ^ 0x82f63b78 : crc >>> 1
  return crc
})

/** A block ends where its checksum follows, so the table's index is not needed. */
export function isTableIntact(table: Buffer): boolean {
  const end = table.length - footerBytes
  let [crc, checkedTo] = [-1, 0]
  for (let at = 0; at < end; ) {
    crc = (crcTable[(crc ^ (table[at++] as number)) & 0xff] as number) ^ (crc >>> 8)
    const masked = (((~crc >>> 15) | (~crc << 17)) + 0xa282ead8) | 0
    if (masked !== table.readInt32LE(at)) continue
    at += 4
    checkedTo = at
    crc = -1
  }
  return checkedTo === end
}
