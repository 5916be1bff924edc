/** Makes a self-signed X.509 certificate (RFC 5280) for a public key. Node can only read certificates. */
import { type KeyObject, sign, X509Certificate } from 'node:crypto'

const tags = { integer: 2, bits: 3, utf8: 0x0c, utcTime: 0x17, generalizedTime: 0x18, sequence: 0x30, set: 0x31 }

/** Encodes one value in DER. Its content must be shorter than 64 KiB. */
function der(tag: keyof typeof tags, ...parts: (Uint8Array | string)[]): Buffer {
  const content = Buffer.concat(parts.map((part) => Buffer.from(part)))
  const { length } = content
  const size = length < 128 ? [length] : length < 256 ? [0x81, length] : [0x82, length >> 8, length & 255]
  return Buffer.concat([Uint8Array.of(tags[tag], ...size), content])
}

const sha256WithRsa = Buffer.from('300d06092a864886f70d01010b0500', 'hex')
const commonName = Buffer.from('0603550403', 'hex')

/** Returns the certificate as PEM. It never expires, because nothing renews it. */
export function certificateOf({ publicKey, privateKey }: Record<'publicKey' | 'privateKey', KeyObject>): string {
  const name = der('sequence', der('set', der('sequence', commonName, der('utf8', 'Grapevine SNS'))))
  const validity = der('sequence', der('utcTime', '200101000000Z'), der('generalizedTime', '99991231235959Z'))
  const [serial, key] = [der('integer', Uint8Array.of(1)), publicKey.export({ type: 'spki', format: 'der' })]
  const signed = der('sequence', serial, sha256WithRsa, name, validity, name, key)
  const signature = der('bits', Uint8Array.of(0), sign('sha256', signed, privateKey))
  return new X509Certificate(der('sequence', signed, sha256WithRsa, signature)).toString()
}
