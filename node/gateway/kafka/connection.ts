/**
 * One connection of a Kafka client. Requests begin in order, and each waits for the previous request to finish. The
 * exception is `Produce`, which lets the next request begin while its batches are being replicated. Responses are
 * always sent in the order of the requests.
 */
import { limits } from '../../base/limits.ts'
import type { ClientConnection, Conversation, ConversationStatus } from '../kit/connection.ts'
import { type ApiName, type Request, type Response, readRequest, responseFrame } from './codec.ts'
import { codes } from './errors.ts'
import { Gate, type GateParts } from './gate.ts'
import { apiNames, handlers, type SessionApi, versions } from './handlers.ts'
import { apis } from './own-apis.ts'
import type { Call } from './session.ts'
import { FrameReader, MalformedRequest, Reader, Writer } from './wire.ts'

interface Pending {
  readonly frame: Buffer
  readonly arrivedAt: number
  /** The parts of the response, once the request has finished. Empty if the client expects no response. */
  response?: readonly Uint8Array[]
}

const changes = new Set(
  [...apiNames.values()].filter((api) => /^(alter|create|delete|incremental|offsetDelete)/.test(api)),
)

const producing: readonly number[] = [apis.produce.key, apis.importRecords.key]

export class Connection implements Conversation {
  readonly sendsBatches = true
  readonly #client: ClientConnection
  readonly #report: GateParts['broker']['report']
  readonly #cluster: GateParts['cluster']
  readonly #gate: Gate
  readonly #closing = new AbortController()
  readonly #frames = new FrameReader({
    onSize: (bytes) => this.#onSize(bytes),
    onFrame: (frame) => this.#onFrame(frame),
  })
  /** The requests whose responses have not been sent, oldest first. */
  readonly #pending: Pending[] = []
  /** The number of requests in `#pending` that have begun. */
  #begun = 0
  #isBusy = false
  #activeAt: number
  #software = ''
  #clientId = ''

  constructor(parts: Omit<GateParts, 'closed'>) {
    this.#client = parts.client
    this.#report = parts.broker.report
    this.#cluster = parts.cluster
    this.#gate = new Gate({ ...parts, closed: this.#closing.signal })
    this.#activeAt = parts.client.clock.now()
  }

  onData(chunk: Buffer): void {
    if (this.#closing.signal.aborted) return
    this.#activeAt = this.#client.clock.now()
    this.#client.budget.onProgress()
    try {
      this.#frames.push(chunk)
    } catch (error) {
      this.#abort(error)
    }
  }

  onRoom(): void {
    this.#beginNext()
  }

  /** As in Kafka, an idle client renews its token only before its next request. */
  onExpired(): boolean {
    return true
  }

  onForced(): void {
    this.#closing.abort()
  }

  /** Requests that have arrived still run, because a producer with `acks=0` may close right after its last request. */
  onClosed(): void {
    this.#closing.abort()
    this.#beginNext()
  }

  renew(now: number): void {
    if (this.#pending.length === 0 && now - this.#activeAt > limits.kafkaIdleMs) this.#client.end()
  }

  describe(): ConversationStatus {
    const client = { product: this.#software, connection_name: this.#clientId }
    return { protocol: 'Kafka', namespace: this.#gate.namespace, channels: 0, client }
  }

  #onSize(bytes: number): void {
    // The first request of a client without a login can be a large one, if the port needs no login.
    const isTrusted = this.#gate.session !== undefined || this.#gate.admitsWithoutSasl
    const bytesMax = isTrusted ? limits.kafkaRequestBytesMax : limits.clientSmallBytes
    if (bytes > bytesMax || !this.#client.budget.keep(bytes))
      throw new MalformedRequest(
        `a request has ${bytes} bytes, and the limit is ${bytesMax}. Does the client expect TLS?`,
      )
  }

  #onFrame(frame: Buffer): void {
    this.#client.budget.release(frame.length)
    // Only a producer must wait while the disk is full.
    if (frame.length > 1 && producing.includes(frame.readUInt16BE())) this.#client.hold(costOf(frame))
    else this.#client.budget.hold(costOf(frame))
    this.#pending.push({ frame, arrivedAt: this.#activeAt })
    this.#beginNext()
  }

  #beginNext(): void {
    const pending = this.#pending[this.#begun]
    const isClosed = this.#closing.signal.aborted
    if (this.#isBusy || pending === undefined || (!isClosed && this.#client.outbox.isFull)) return
    this.#isBusy = true
    this.#begun++
    let isReleased = false
    const release = () => {
      if (isReleased) return
      isReleased = true
      this.#isBusy = false
      this.#beginNext()
    }
    const abort = (error: unknown) => this.#abort(error)
    this.#answer(pending, release)
      .catch(abort)
      .then((response) => {
        pending.response = response ?? []
        this.#sendFinished()
        release()
      })
      .catch(abort)
  }

  #sendFinished(): void {
    const { outbox, budget, clock } = this.#client
    for (let first = this.#pending[0]; first?.response !== undefined; first = this.#pending[0]) {
      this.#pending.shift()
      this.#begun--
      budget.hold(-costOf(first.frame))
      for (const part of first.response) outbox.add(part)
      outbox.schedule()
    }
    this.#activeAt = clock.now()
    if (this.#gate.hasRefused) this.#client.force('the login was refused')
  }

  async #answer({ frame, arrivedAt }: Pending, release: () => void): Promise<Uint8Array[] | undefined> {
    const gate = this.#gate
    if (gate.hasRefused) return undefined
    if (gate.expectsRawSasl) return rawFrameOf((await gate.authenticate(frame)).authBytes)
    const input = new Reader(frame)
    const [key, version, id] = [input.short(), input.short(), input.long()]
    const api = apiNames.get(key)
    if (api === undefined || version < apis[api].min || version > apis[api].max) {
      if (api === 'apiVersions') return responseFrame(api, 0, id, { ...versions, errorCode: codes.UNSUPPORTED_VERSION })
      throw new MalformedRequest(`version ${version} of request ${api ?? key} is not supported`)
    }
    const length = input.short()
    const clientId = length > 2 ** 15 ? '' : input.raw(length).toString()
    const response = await this.#handle(api, readRequest(api, version, input), {
      version,
      clientId,
      arrivedAt,
      release,
    })
    return response && responseFrame(api, version, id, response)
  }

  async #handle(api: ApiName, request: unknown, call: Omit<Call, 'session'>): Promise<Response<ApiName> | undefined> {
    const gate = this.#gate
    if (api === 'saslHandshake') return gate.handshake(request as Request<typeof api>, call.version)
    if (api === 'saslAuthenticate') return gate.authenticate((request as Request<typeof api>).authBytes)
    if (api === 'apiVersions') {
      const { clientSoftwareName: name, clientSoftwareVersion: version } = request as Request<typeof api>
      this.#software = name && printable(`${name}/${version}`)
      // Clients open connections that they use only later, so end the deadline for the login if none is needed.
      if (gate.admitsWithoutSasl) this.#client.keepOpen()
      return versions
    }
    const session = gate.session ?? (await gate.admit())
    gate.hasRefused ||= session === undefined || this.#client.isExpired
    if (gate.hasRefused || !session?.login.isValid()) return undefined
    if (this.#client.hasGivenUp && !(api === 'produce' && (request as Request<typeof api>).acks === 0)) return undefined
    if (changes.has(api) && (await this.#client.awaitsChange()) === false) return undefined
    this.#clientId = printable(call.clientId)
    const { served } = this.#client
    served.identify(`${this.#software || 'kafka'} app/${this.#clientId}`, session.login.user.name || undefined)
    served.did(api)
    return handlers[api as SessionApi](request as never, { ...call, session, software: this.#software })
  }

  /** Closes the connection after a request that cannot be answered, and tells the operator why. */
  #abort(error: unknown): undefined {
    if (!this.#gate.hasRefused) {
      const reason = `the Kafka connection from ${this.#client.ends.remoteHost} was closed: ${printable(String(Object(error).message), 200)}`
      this.#report({ type: 'limit-reached', limit: 'kafkaRequestBytesMax', reason, time: this.#client.clock.now() })()
    }
    this.#gate.hasRefused = true
    this.#client.force('a request is malformed')
    return undefined
  }
}

/** Estimates the memory that a request occupies until it is answered. */
function costOf(frame: Buffer): number {
  return frame.length + 2 * limits.clientEntryBytes
}

function rawFrameOf(bytes: Uint8Array | undefined): Uint8Array[] | undefined {
  const out = new Writer()
  if (bytes !== undefined) out.raw(bytes)
  return bytes && out.frame()
}

function printable(text: string, length: number = limits.servedNameCharsMax): string {
  return text.slice(0, length).replace(/\p{C}/gu, '?')
}
