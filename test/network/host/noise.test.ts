import { randomBytes } from 'node:crypto'
import { generateKeyPair } from '@libp2p/crypto/keys'
import type { ConnectionEncrypter, MessageStream } from '@libp2p/interface'
import { noise } from '@libp2p/noise'
import { peerIdFromPrivateKey } from '@libp2p/peer-id'
import { multiaddrConnectionPair } from '@libp2p/utils'
import { Uint8ArrayList } from 'uint8arraylist'
import * as assert from 'uvu/assert'
import { fastAes } from '../../../node/network/host/aes.ts'
import { type Cipher, chacha } from '../../../node/network/host/cipher.ts'
import { fastNoise } from '../../../node/network/host/noise.ts'
import { silentLog } from '../../helper/silent-log.ts'
import { spy } from '../../helper/spy.ts'
import { suite } from '../../helper/suite.ts'
import { until } from '../../helper/until.ts'

const test = suite('host/noise')

type Make = typeof noise

interface Noise {
  name: string
  make: Make
}

async function encrypterOf(make: Make): Promise<{ encrypter: ConnectionEncrypter; id: string }> {
  const privateKey = await generateKeyPair('Ed25519')
  const peerId = peerIdFromPrivateKey(privateKey)
  const upgrader = { getStreamMuxers: () => new Map() }
  const components = { privateKey, peerId, logger: silentLog, upgrader } as unknown as Parameters<ReturnType<Make>>[0]
  return { encrypter: make({ prologueBytes: new Uint8Array([1]) })(components), id: peerId.toString() }
}

/**
 * Two ends that have shaken hands; `spoil` is told of each message that goes out from the first one before it does. Each comes in two pieces, the
 * first of which is half a length.
 */
async function pair(
  dialler: Make,
  listener: Make,
  spoil: (message: Uint8Array) => void = () => undefined,
): Promise<[MessageStream, MessageStream]> {
  const [outbound, inbound] = multiaddrConnectionPair()
  const send = outbound.send.bind(outbound)
  outbound.send = (data) => {
    const message = data.slice()
    spoil(message)
    send(message.subarray(0, 1))
    return send(message.subarray(1))
  }
  const [from, to] = [await encrypterOf(dialler), await encrypterOf(listener)]
  const [one, other] = await Promise.all([
    from.encrypter.secureOutbound(outbound, {}),
    to.encrypter.secureInbound(inbound, {}),
  ])
  assert.is(one.remotePeer.toString(), to.id)
  assert.is(other.remotePeer.toString(), from.id)
  return [one.connection, other.connection]
}

const ours = (cipher: Cipher): Noise => ({
  name: `ours (${cipher.protocol})`,
  make: ((init) => fastNoise(init ?? {}, cipher)) as Make,
})
const library = { name: "the library's", make: noise }
const aes = fastAes(() => performance.now())
const all = aes === undefined ? [ours(chacha)] : [ours(chacha), ours(aes)]
const pairs = [...all.map((one) => [one, one] as const), [ours(chacha), library], [library, ours(chacha)]] as const

for (const [dialler, listener] of pairs)
  test(`what ${dialler.name} sends, ${listener.name} reads, of any size and in any pieces`, async () => {
    const [one, other] = await pair(dialler.make, listener.make)
    for (const [from, to] of [
      [one, other],
      [other, one],
    ] as const) {
      const heard: Uint8Array[] = []
      to.addEventListener('message', ({ data }) => heard.push(...(data instanceof Uint8Array ? [data] : data)))
      const sizes = [1, 17, 483, 484, 485, 499, 500, 501, 4_095, 4_097, 65_519, 65_520, 200_000]
      const sent = sizes.map((size) => new Uint8Array(randomBytes(size)))
      for (const bytes of sent) from.send(bytes)
      const all = Buffer.concat(sent)
      await until(() => heard.reduce((sum, { length }) => sum + length, 0) >= all.length, 5_000, 'all came')
      assert.ok(Buffer.concat(heard).equals(all))
    }
  })

for (const { name, make } of all)
  for (const size of [100, 10_000])
    test(`of ${size} bytes of which one was changed on the way nothing is read, and the connection ends (${name})`, async () => {
      let isSpoilt = false
      const [one, other] = await pair(make, make, (message) => {
        const at = message.length - 40
        if (isSpoilt) message[at] = (message[at] ?? 0) ^ 1
      })
      const heard: unknown[] = []
      other.addEventListener('message', ({ data }) => heard.push(data))
      let error: Error | undefined
      other.addEventListener('close', (event) => {
        error = event.error
      })
      isSpoilt = true
      one.send(new Uint8Array(randomBytes(size)))
      await until(() => other.status !== 'open', 5_000, 'it ends')
      assert.equal(heard, [])
      assert.ok(error instanceof Error)
    })

test('a frame passes through our cipher without a further copy or an exception', async ({ use }) => {
  const cipher = { ...chacha }
  const { make } = ours(cipher)
  const [one, other] = await pair(make, make)
  const [sealed, opened] = [spy(use, cipher, 'seal'), spy(use, cipher, 'open')]
  const lengths = spy(use, other.decoder, 'lengthDecoder')
  const [frame, ...rest] = one.encrypt(new Uint8Array(10_000))
  assert.is(rest.length, 0, 'the length and the ciphertext are one piece')
  const [received] = [...other.decoder.decode(new Uint8ArrayList(frame.subarray(0, 100), frame.subarray(100)))]
  assert.not(
    lengths.calls.some(({ error }) => error),
    'reading a length throws nothing',
  )
  const copies = spy(use, received, 'subarray')
  assert.is(other.decrypt(received).byteLength, 10_000)
  assert.equal([sealed.callCount(), opened.callCount(), copies.callCount()], [1, 1, 0])
})

test('each cipher is offered under its own protocol name', async () => {
  const { encrypter } = await encrypterOf(ours({ ...chacha, protocol: '/other' }).make)
  assert.is(encrypter.protocol, '/other')
})

test.run()
