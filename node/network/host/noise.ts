/**
 * The Noise encryption protocol with faster ciphers, which encrypt frames into pooled buffers. With ChaCha20-Poly1305
 * it is compatible with libp2p's `/noise`. Every other cipher has its own protocol name. See
 * docs/internals/mesh.md, "Connections and encryption".
 *
 * A small frame takes 1 µs, against 3 to 6 µs in @libp2p/noise 17.0, which allocates memory for each frame.
 */
import type { PeerId } from '@libp2p/interface'
import { type NoiseInit, noise } from '@libp2p/noise'
import { Uint8ArrayList } from 'uint8arraylist'
import type { NetworkParts } from '../../base/ports.ts'
import { plain } from '../../base/wire/bytes.ts'
import { type Cipher, tagBytes } from './cipher.ts'
import { frameMemory } from './frame-memory.ts'
import { requireParts } from './library.ts'

type Bytes = Uint8Array | Uint8ArrayList

/**
 * Private parts of @libp2p/noise. Its public `crypto` option is not enough, because it cannot write into our buffers.
 */
interface Internals {
  crypto: {
    encrypt(text: Bytes, nonce: Uint8Array, ad: Uint8Array, key: Uint8Array): Uint8Array
    decrypt(sealed: Bytes, nonce: Uint8Array, ad: Uint8Array, key: Uint8Array): Uint8Array
  }
  secureInbound: Secure
  secureOutbound: Secure
  /** Generated anew each time the peer starts. */
  staticKey: { publicKey: Uint8Array }
}

interface SecuredConnection {
  remotePeer: PeerId
  /** True if the remote side is another process with our identity. */
  isTwin?: boolean
  connection: {
    encrypt(text: Bytes): Uint8ArrayList
    decrypt(frame: Bytes): Bytes
    decoder: { lengthDecoder(received: Uint8ArrayList): number }
    handshake: {
      encrypt(text: Bytes): Uint8Array
      decrypt(sealed: Bytes): Uint8Array
      payload: { identitySig: Uint8Array }
    }
  }
}

const partsOfConnection = [
  'encrypt',
  'decrypt',
  'decoder.lengthDecoder',
  'handshake.encrypt',
  'handshake.decrypt',
  'handshake.payload.identitySig',
]

type Secure = (...given: unknown[]) => Promise<SecuredConnection>

const lengthBytes = 2
const sealedBytesMax = 0xffff
const textBytesMax = sealedBytesMax - tagBytes
/** The prefix that libp2p puts before the static key when it signs the key. */
const signedBefore = Buffer.from('noise-libp2p-static-key:')

export function fastNoise(init: NoiseInit, cipher: Cipher): NonNullable<NetworkParts['connectionEncrypters']>[number] {
  const create = noise(init)
  return (components) => {
    const encrypter = create(components)
    encrypter.protocol = cipher.protocol
    const inner = encrypter as unknown as Internals
    requireParts('@libp2p/noise', encrypter, ['crypto.encrypt', 'crypto.decrypt', 'staticKey.publicKey'])
    inner.crypto.encrypt = seal(cipher)
    inner.crypto.decrypt = open(cipher)
    /**
     * Detects another process that has our identity. In the handshake, a peer signs its static key with its identity
     * key. If the remote side has our identity but signed a different static key, it is not this process.
     */
    const detectTwin = (secure: Secure): Secure => {
      return async (...given) => {
        const secured = await secure(...given)
        if (!secured.remotePeer.equals(components.peerId)) return secured
        const ours = Buffer.concat([signedBefore, inner.staticKey.publicKey])
        const { identitySig } = secured.connection.handshake.payload
        secured.isTwin = !(await components.privateKey.publicKey.verify(ours, identitySig))
        return secured
      }
    }
    inner.secureInbound = detectTwin(withFastFrames(inner.secureInbound.bind(encrypter)))
    inner.secureOutbound = detectTwin(withFastFrames(inner.secureOutbound.bind(encrypter)))
    return encrypter
  }
}

/**
 * Replaces the framing of @libp2p/noise. This avoids copies, and an exception that the library throws and catches after
 * nearly every frame, which costs 5 % of a busy peer's time.
 */
function withFastFrames(secure: Secure): Secure {
  return async (...given) => {
    const secured = await secure(...given)
    const { connection } = secured
    requireParts('@libp2p/noise', connection, partsOfConnection)
    const { handshake, decoder } = connection
    connection.encrypt = (text) => {
      const frames = new Uint8ArrayList()
      for (let at = 0; at < text.byteLength; at += textBytesMax) {
        const end = Math.min(at + textBytesMax, text.byteLength)
        const piece = text instanceof Uint8Array ? text.subarray(at, end) : text.sublist(at, end)
        frames.append(withLength(handshake.encrypt(piece)))
      }
      return frames
    }
    connection.decrypt = (frame) => handshake.decrypt(frame)
    decoder.lengthDecoder = lengthOf
    return secured
  }
}

/**
 * Reads a frame's length prefix. If the prefix is incomplete, returns 1, which makes the library wait for more data.
 */
function lengthOf(received: Uint8ArrayList): number {
  return received.length < lengthBytes ? 1 : received.getUint16(0)
}

/** Writes the length prefix into the two bytes that `seal` reserved before the ciphertext. */
function withLength(sealed: Uint8Array): Uint8Array {
  const frame = new Uint8Array(sealed.buffer, sealed.byteOffset - lengthBytes, lengthBytes + sealed.length)
  frame[0] = sealed.length >> 8
  frame[1] = sealed.length
  return frame
}

function seal(cipher: Cipher): Internals['crypto']['encrypt'] {
  return (text, nonce, ad, key) => {
    const frame = frameMemory(lengthBytes + text.byteLength + tagBytes)
    const sealed = frame.subarray(lengthBytes)
    cipher.seal(piecesOf(text), sealed, { key, nonce, ad })
    return sealed
  }
}

function open(cipher: Cipher): Internals['crypto']['decrypt'] {
  return (sealed, nonce, ad, key) => {
    if (sealed.byteLength < tagBytes) throw new Error('a frame without a tag')
    const text = plain(Buffer.allocUnsafe(sealed.byteLength))
    cipher.open(piecesOf(sealed), text, { key, nonce, ad })
    return text.subarray(0, -tagBytes)
  }
}

function piecesOf(bytes: Bytes): Iterable<Uint8Array> {
  return bytes instanceof Uint8Array ? [bytes] : bytes
}
