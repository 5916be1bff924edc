/** JSON Web Tokens that are signed with a private key. */
import { createHmac, generateKeyPairSync, sign } from 'node:crypto'
import * as assert from 'uvu/assert'
import { tokenKeyOf, verifyToken } from '../../../node/gateway/token/static-key.ts'
import { codeOf } from '../../helper/mesh.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('tokens')
const now = 2_000_000

function tokenOf(alg: string, claims: object, signer: (data: Buffer) => Buffer): string {
  const signed = [{ alg }, claims].map((part) => Buffer.from(JSON.stringify(part)).toString('base64url')).join('.')
  return `${signed}.${signer(Buffer.from(signed)).toString('base64url')}`
}

const kinds = {
  'an RSA key': ['RS256', () => generateKeyPairSync('rsa', { modulusLength: 2048 })],
  'the curve P-256': ['ES256', () => generateKeyPairSync('ec', { namedCurve: 'P-256' })],
}

for (const [kind, [alg, generate]] of Object.entries(kinds))
  test(`a token for ${kind} is accepted only with its own key and within its time`, async () => {
    const [own, other] = [generate(), generate()]
    const signer = (key) => (data) => sign('sha256', data, { key, dsaEncoding: 'ieee-p1363' })
    for (const format of ['pem', 'der']) {
      const bytes = Buffer.from(own.publicKey.export({ type: 'spki', format }))
      const key = await tokenKeyOf(bytes)
      const verdict = (claims, by = signer(own.privateKey), name = alg) =>
        verifyToken(tokenOf(name, claims, by), key, now)
      assert.equal(await verdict({ sub: 'ann', exp: 2_001 }), { subject: 'ann', expiresAt: 2_001_000 })
      assert.match(await verdict({ sub: 'ann', exp: 2_000 }), 'expired')
      assert.match(await verdict({ sub: 'ann', nbf: 2_001 }), 'not valid yet')
      assert.match(await verdict({}), '`sub`')
      const named = (claims) =>
        verifyToken(tokenOf(alg, { sub: 'ann', ...claims }, signer(own.privateKey)), key, now, {
          issuer: 'hr',
          audience: 'bus',
        })
      assert.is((await named({ iss: 'hr', aud: ['web', 'bus'] })).subject, 'ann')
      assert.match(await named({ aud: 'bus' }), 'another issuer')
      assert.match(await named({ iss: 'hr', aud: 'web' }), 'another audience')
      assert.match(await verdict({ sub: 'ann' }, signer(other.privateKey)), 'signature')
      assert.match(await verdict({ sub: 'ann' }, () => Buffer.of(1)), 'signature')
      assert.match(await verdict({ sub: 'ann' }, () => Buffer.of(1), 'none'), 'not a signed')
      const withPublicKey = (data) => createHmac('sha256', bytes).update(data).digest()
      assert.match(await verdict({ sub: 'ann' }, withPublicKey, 'HS256'), 'does not fit')
    }
  })

test('a short secret, and a key of another kind, are refused at the start', async () => {
  const edwards = generateKeyPairSync('ed25519').publicKey.export({ type: 'spki', format: 'der' })
  for (const source of [Buffer.from('short'), edwards]) assert.is(await codeOf(tokenKeyOf(source)), 'InvalidOption')
})

test('a short RSA key and an unusual curve are refused', async () => {
  const pairs = [
    generateKeyPairSync('rsa', { modulusLength: 1024 }),
    generateKeyPairSync('ec', { namedCurve: 'secp256k1' }),
  ]
  for (const { publicKey } of pairs)
    assert.is(await codeOf(tokenKeyOf(publicKey.export({ type: 'spki', format: 'der' }))), 'InvalidOption')
})

test.run()
