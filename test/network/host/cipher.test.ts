import { createCipheriv, randomBytes } from 'node:crypto'
import * as assert from 'uvu/assert'
import { fastAes, isFaster } from '../../../node/network/host/aes.ts'
import { chacha, tagBytes } from '../../../node/network/host/cipher.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('host/cipher')

function pieces(bytes: Uint8Array, sizes: readonly number[]): Uint8Array[] {
  const [size, ...others] = sizes
  return size === undefined ? [bytes] : [bytes.subarray(0, size), ...pieces(bytes.subarray(size), others)]
}

const random = (size: number) => new Uint8Array(randomBytes(size))

for (const [name, cipher] of [
  ['chacha20-poly1305', chacha],
  ['aes-256-gcm', fastAes(() => performance.now())],
] as const)
  test(`${name} is what everybody means by it, in whatever pieces the text comes`, () => {
    if (cipher === undefined) {
      console.log('skipped: this machine is slow at it, or OpenSSL cannot be reached')
      return
    }
    for (const [size, adSize] of [
      [0, 32],
      [1, 0],
      [100, 32],
      [70_000, 0],
    ] as const) {
      const secret = { key: random(32), nonce: random(12), ad: random(adSize) }
      const text = random(size)
      const theirs = createCipheriv(name as 'aes-256-gcm', secret.key, secret.nonce, { authTagLength: tagBytes })
      theirs.setAAD(secret.ad, { plaintextLength: size })
      const expected = Buffer.concat([theirs.update(text), theirs.final(), theirs.getAuthTag()])

      const sealed = new Uint8Array(size + tagBytes)
      cipher.seal(pieces(text, [3, 17, 0, 40]), sealed, secret)
      assert.ok(expected.equals(sealed), `${size} bytes`)

      const opened = new Uint8Array(size + tagBytes)
      cipher.open(pieces(sealed, [1, 16, size, 5]), opened, secret)
      assert.ok(Buffer.compare(opened.subarray(0, size), text) === 0)

      for (const spoilt of [0, size + tagBytes - 1]) {
        const other = sealed.slice()
        other[spoilt] = (other[spoilt] ?? 0) ^ 1
        assert.throws(() => cipher.open([other], opened, secret))
      }
      assert.throws(() => cipher.open([sealed], opened, { ...secret, ad: random(7) }))
    }
  })

test('the faster cipher is chosen, whenever the machine is slow for a moment', () => {
  for (let from = 0; from < 16; from++)
    for (let to = from; to < 16; to++)
      for (const otherMs of [0.5, 2]) {
        let [ms, calls] = [0, 0]
        const taking = (usualMs: number) => ({
          ...chacha,
          seal() {
            ms += calls >= from && calls < to ? 10 * usualMs : usualMs
            calls++
          },
        })
        const isChosen = isFaster(taking(1), taking(otherMs), () => ms)
        assert.is(isChosen, otherMs > 1, `slow from call ${from} to ${to}`)
      }
})

test.run()
