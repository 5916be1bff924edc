/** Signs messages as Amazon does, with the cluster's key. The first signature makes the key. */
import { createPrivateKey, generateKeyPair, hash, type KeyObject, sign } from 'node:crypto'
import { promisify } from 'node:util'
import { singleFlight } from '../../base/async.ts'
import type { Broker } from '../contract.ts'
import { certificateOf } from './certificate.ts'
import type { Texts } from './wire.ts'

type Fields = Readonly<Record<string, string | undefined>>
/** Returns the fields that a message gains. `endpoint` is the base URL at which its receiver finds the certificate. */
export type Sign = (message: Fields, how: { version: string | undefined; endpoint: string }) => Texts

const signedFields = ['Message', 'MessageId', 'Subject', 'SubscribeURL', 'Timestamp', 'Token', 'TopicArn', 'Type']

export class Signer {
  readonly #broker: Broker
  readonly #sharedAdd = singleFlight(this.#add.bind(this))
  #parsed: { id: string; key: KeyObject } | undefined

  constructor(broker: Broker) {
    this.#broker = broker
  }

  async open(): Promise<Sign> {
    const id = this.#broker.snsKeys.current ?? (await this.#sharedAdd())
    if (this.#parsed?.id !== id) this.#parsed = { id, key: createPrivateKey(this.#stored(id)?.key ?? '') }
    const { key } = this.#parsed
    return (message, { version = '1', endpoint }) => {
      const lines = signedFields.flatMap((name) => (message[name] === undefined ? [] : `${name}\n${message[name]}\n`))
      return {
        SignatureVersion: version,
        Signature: sign(version === '1' ? 'sha1' : 'sha256', Buffer.from(lines.join('')), key).toString('base64'),
        SigningCertURL: `${endpoint}/SimpleNotificationService-${id}.pem`,
      }
    }
  }

  async certificate(id: string): Promise<string | undefined> {
    if (this.#stored(id) === undefined) await this.#broker.view.refresh()
    return this.#stored(id)?.certificate
  }

  #stored(id: string): { key: string; certificate: string } | undefined {
    const text = this.#broker.snsKeys.get(id)
    return text === undefined ? undefined : JSON.parse(text)
  }

  async #add(): Promise<string> {
    const { snsKeys, view } = this.#broker
    const [pair] = await Promise.all([promisify(generateKeyPair)('rsa', { modulusLength: 2_048 }), view.lookUp()])
    if (snsKeys.current !== undefined) return snsKeys.current
    const [key, certificate] = [pair.privateKey.export({ type: 'pkcs8', format: 'pem' }), certificateOf(pair)]
    const id = hash('sha256', certificate).slice(0, 32)
    await snsKeys.add(id, JSON.stringify({ key, certificate }))
    return id
  }
}
