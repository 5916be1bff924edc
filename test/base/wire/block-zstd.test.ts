import { constants, zstdCompressSync, zstdDecompressSync } from 'node:zlib'
import * as assert from 'uvu/assert'
import { decompressZstd } from '../../../node/base/wire/block-zstd.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('wire')
const maxOutputLength = 2 ** 20
const textOf = (bytes) => Buffer.alloc(bytes, `${bytes} grapes on a vine`)

test('results of any size are whole, and a later call does not change them', () => {
  const texts = [0, 1, 20_000, 2 ** 18, 2 ** 18 + 1, maxOutputLength].map(textOf)
  const results = texts.map((text) => decompressZstd(zstdCompressSync(text), maxOutputLength))
  assert.ok(results.every((result, at) => result.equals(texts[at])))
  assert.throws(() => decompressZstd(zstdCompressSync(textOf(maxOutputLength + 1)), maxOutputLength))
})

test('a second frame is refused', () => {
  const frame = zstdCompressSync(textOf(100))
  assert.throws(() => decompressZstd(Buffer.concat([frame, frame]), maxOutputLength), /after the frame/)
})

test('a damaged frame is accepted only if node:zlib reads the same from it', () => {
  for (const hasSize of [0, 1]) {
    const frame = zstdCompressSync(textOf(30_000), { params: { [constants.ZSTD_c_contentSizeFlag]: hasSize } })
    for (let bit = 0; bit < 8 * frame.length; bit++) {
      const data = Buffer.from(frame)
      data[bit >> 3] ^= 1 << (bit & 7)
      let ours: Buffer
      try {
        ours = decompressZstd(data, maxOutputLength)
      } catch {
        continue
      }
      assert.ok(ours.equals(zstdDecompressSync(data)), `bit ${bit}`)
    }
  }
})

test.run()
