/** Files as people save them. */
import { generateKeyPairSync, hash } from 'node:crypto'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import * as assert from 'uvu/assert'
import { readTextFile } from '../../cli/input/text.ts'
import { tokenKeyOf } from '../../node/gateway/token/static-key.ts'
import { refusal } from '../helper/refusal.ts'
import { suite } from '../helper/suite.ts'

const test = suite('cli')
const utf16 = (text) => [Buffer.from(text, 'utf16le'), Buffer.from(text, 'utf16le').swap16()]
const utf32 = (text) => Buffer.from(Uint32Array.from(text, (char) => char.codePointAt(0)).buffer)
const variantsOf = (text) => [Buffer.from(text), Buffer.from(`\ufeff${text}`), ...utf16(`\ufeff${text}`)]

test('a file is read in UTF-8 and in UTF-16 with a mark, and refused in other encodings by name', async ({ dir }) => {
  const [file, text] = [join(dir(), 'schema.json'), '{"default":"Zürich"}']
  for (const bytes of variantsOf(text)) {
    writeFileSync(file, bytes)
    assert.is(await readTextFile(file), text)
  }
  const refused = [
    [Buffer.from(text, 'latin1'), 'not UTF-8'],
    [utf32(`\ufeff${text}`), 'it is UTF-32'],
    [utf32(`\ufeff${text}`).swap32(), 'it is UTF-32'],
    ...[...utf16(text), utf32(text)].map((bytes) => [bytes, 'UTF-16 or UTF-32 without a byte order mark']),
  ]
  for (const [bytes, name] of refused) {
    writeFileSync(file, bytes)
    assert.match((await refusal(readTextFile(file))).message, `${name}, so save it as UTF-8`)
  }
})

test('a public key for tokens is never taken for a shared secret', async () => {
  const pairs = [
    generateKeyPairSync('ec', { namedCurve: 'P-256' }),
    generateKeyPairSync('rsa', { modulusLength: 2048 }),
  ]
  for (const { publicKey } of pairs) {
    const [pem, der] = ['pem', 'der'].map((format) => publicKey.export({ type: 'spki', format }))
    for (const bytes of variantsOf(pem)) assert.ok((await tokenKeyOf(bytes)).equals(publicKey))
    const jwk = publicKey.export({ format: 'jwk' })
    const texts = [
      der.toString('base64'),
      der.toString('base64url'),
      der.toString('hex'),
      `data:;base64,${der.toString('base64')}`,
      `tokenPublicKey=${der.toString('base64')}`,
      pem.split('\n').slice(1, -2).join('\r\n'),
      JSON.stringify(pem),
      btoa(pem),
      JSON.stringify({ keys: [jwk] }),
      btoa(JSON.stringify(jwk)),
      `ssh-rsa ${der.subarray(40).toString('base64')} ann@laptop`,
    ]
    const bare = jwk.kty === 'RSA' ? [publicKey.export({ type: 'pkcs1', format: 'der' })] : []
    const odd = [...texts.flatMap(variantsOf), ...utf16(pem), utf32(`\ufeff${pem}`), der.subarray(0, 60), ...bare]
    for (const bytes of odd) assert.match((await refusal(tokenKeyOf(bytes))).message, 'give a public key as PEM or DER')
  }
})

test('a random secret for tokens is accepted, and a short or blank one is not', async () => {
  for (let round = 0; round < 300; round++) {
    const secret = hash('sha512', String(round), 'buffer')
    for (const bytes of [secret, Buffer.from(secret.toString('base64')), Buffer.from(secret.toString('hex'))])
      assert.is((await tokenKeyOf(bytes)).type, 'secret')
  }
  assert.match((await refusal(tokenKeyOf(Buffer.from('short')))).message, 'at least 32 bytes')
  assert.match((await refusal(tokenKeyOf(Buffer.alloc(64)))).message, 'blank')
})

test.run()
