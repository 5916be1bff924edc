/** One producer of a client on one partition. It validates each entry, and appends it to the log unchanged. */

import { limits } from '../../base/limits.ts'
import { encodeEntryBlock } from '../../base/wire/block.ts'
import { sha256 } from '../../base/wire/bytes.ts'
import { countOf, type EntryMetadata, isOpaque, messagesOf, metadataOf } from '../../base/wire/pulsar-entry.ts'
import { type Long, longOf } from '../../base/wire/pulsar-fields.ts'
import { BrokerError } from '../../broker/errors.ts'
import { type Registered, type Registration, SharingRefused, type WriterTerms } from '../../broker/log-groups.ts'
import { BlockRefused, Turns } from '../../broker/logs.ts'
import { Steps } from '../kit/steps.ts'
import { fail, PulsarError } from './errors.ts'
import { type Command, type Entry, entryOf, type Payload } from './frames.ts'
import { ledgerOf } from './ids.ts'
import { policiesOf, requireWritable, type TopicPolicies } from './policies.ts'
import { type Outcome, Receipts, type Sent } from './receipts.ts'
import { type Library, libraryOf, refusalOf } from './refusals.ts'
import { checkValues, schemaForProducer } from './schemas.ts'
import { failureOf, propertiesIn, reporting, type Session, schemaIn, versionBytesOf, versionIn } from './session.ts'
import { creationRulesOf } from './subscription.ts'
import type { Topic } from './topics.ts'

interface Received extends Entry {
  readonly metadata: EntryMetadata
  readonly span: number
  readonly hasRoom: boolean
}
type Rules = TopicPolicies & { readonly requiresSchema: boolean }
type InTransaction = { producer: number; epoch: number; transaction: number }

const accessModes = ['shared', 'exclusive', 'waiting', 'fencing'] as const
/** Clients ignore the request id of a command that they did not request. */
export const unrequested = -1

export class Producer {
  readonly #session: Session
  readonly #request: Command<'producer'>
  readonly #name: string
  readonly #onClosed: () => void
  readonly #steps: Steps
  #registration: Registration | undefined
  #open: { readonly topic: Topic; readonly writerEpoch: number } | undefined
  /** The id under which the partition deduplicates this producer's entries. */
  readonly #producer: number
  /** The highest sequence id that this producer has sent for deduplication. */
  #highest = -1n
  readonly #receipts: Receipts
  readonly #library: Library
  readonly #origin: { readonly turns: Turns; readonly subject: string }
  #rules: Rules | undefined
  /** Set when the client must send an entry again. Later entries come again too, so they are not stored. */
  #isStopped = false
  #isClosed = false

  constructor(session: Session, request: Command<'producer'>, onClosed: () => void) {
    this.#session = session
    this.#request = request
    this.#name = request.name || `grapevine-${session.broker.randomId().slice(0, 16)}`
    this.#producer = Buffer.from(sha256(Buffer.from(this.#name))).readUIntBE(0, 6)
    this.#onClosed = onClosed
    this.#library = libraryOf(session.about.software)
    this.#receipts = new Receipts(session.client, (command, outcome) => this.#respond(command, outcome))
    const turns = new Turns({
      isGone: () => session.client.isEnding || this.#open === undefined,
      heard: () => session.client.heard,
      ping: () => session.client.ping(),
      stopsAfter: (error) => this.#mustResend(error, true),
    })
    this.#origin = { turns, subject: `p${this.#producer.toString(36)}` }
    this.#steps = new Steps(session.client.budget, () => this.#disconnect())
  }

  /** Sends the response. If this rejects, the caller sends the error and closes the producer. */
  async open(): Promise<void> {
    const { topics, client, about } = this.#session
    const { accessMode = 0, topicEpoch, isNameChosen = true, initialSubscription, schema, isEncrypted } = this.#request
    const access = accessModes[accessMode] ?? fail('NotAllowedError', `the access mode ${accessMode} is unknown`)
    if (this.#name.length > limits.logSubscriptionCharsMax) fail('NotAllowedError', "the producer's name is too long")
    const topic = await topics.open(this.#request.topic, 'write')
    await client.enter(topic.name.namespace)
    const { deduplicates, maxProducers, requiresEncryption } = policiesOf(topic)
    if (requiresEncryption && !isEncrypted) fail('MetadataError', `Encryption is required in ${topic.name.full}`)
    await requireWritable(topic)
    const version = await schemaForProducer(topic, schemaIn(schema))
    if (initialSubscription) await topic.partition.groups.createForProducer(initialSubscription, creationRulesOf(topic))
    const terms: WriterTerms = {
      ...{ name: this.#name, access, epoch: topicEpoch, replaces: !isNameChosen },
      producer: deduplicates ? this.#producer : -1,
      writersMax: Math.min(maxProducers || limits.logWritersMax, limits.logWritersMax),
      properties: propertiesIn(this.#request.properties),
      about: { ...about, since: String(client.clock.now()) },
    }
    const onReady = (registered: Registered) => this.#onRegistered(topic, version, registered)
    try {
      if (this.#isClosed) fail('ServiceNotReady', 'the producer was closed')
      this.#registration = topic.partition.groups.registration(terms, { onReady, onLost: () => this.#disconnect() })
      onReady(await this.#registration.open())
    } catch (error) {
      throw this.#errorOfOpening(error)
    }
  }

  /** Throws `WireError` if the entry is malformed. */
  onSend(command: Command<'send'>, payload: Payload): void {
    const { client } = this.#session
    const topic = this.#open?.topic
    if (topic === undefined) return
    const received = receivedOf(payload)
    const bytes = received?.entry.length ?? 0
    const sent = this.#receipts.add(command, bytes + 2 * limits.clientEntryBytes)
    const onError = (error: unknown) => this.#onFailed(sent, error)
    client.charge(topic.name.namespace, bytes)
    this.#steps.run(0, () => {
      try {
        if (this.#isStopped) fail('ServiceNotReady', 'an earlier entry must be sent again')
        if (received === undefined) fail('ChecksumError', 'Checksum failed on the broker')
        const checking = this.#check(topic, command, received)
        if (checking !== undefined)
          return checking.then((transaction) => this.#append(sent, received, transaction)).catch(onError)
        return this.#append(sent, received)
      } catch (error) {
        return onError(error)
      }
    })
  }

  /** Resolves when the entries so far have their receipts, and the producer's name is free. Never rejects. */
  async close(): Promise<void> {
    if (this.#isClosed) return
    this.#isClosed = true
    this.#onClosed()
    await this.#receipts.idle()
    this.#open = undefined
    await this.#registration?.close()
  }

  #onRegistered(topic: Topic, version: number | undefined, { epoch, sequenceId }: Registered): void {
    const { requestId, accessMode } = this.#request
    if (epoch !== undefined) this.#open = { topic, writerEpoch: epoch }
    this.#session.send('producerSuccess', {
      requestId,
      name: this.#name,
      lastSequenceId: longOf(BigInt(sequenceId) + this.#sequenceGap()),
      schemaVersion: versionBytesOf(version),
      topicEpoch: accessMode ? epoch : undefined,
      isReady: epoch !== undefined,
    })
  }

  /**
   * If the C++ client, which Python uses, reconnects before its first receipt, it continues after the sequence id that
   * the response names. It would then reuse the ids of its pending entries, and new entries would count as duplicates.
   * A program that has chosen the producer's name may resume from that id, so it must get the true one.
   */
  #sequenceGap(): bigint {
    const { name, isNameChosen = true } = this.#request
    const isAffected = name && !isNameChosen && this.#library === 'cpp'
    return isAffected ? 2n ** 32n : 0n
  }

  #errorOfOpening(error: unknown): unknown {
    if (error instanceof BrokerError && error.refusal === 'quota')
      return new PulsarError('ProducerBlockedQuotaExceededException', error.message)
    if (!(error instanceof SharingRefused) || error.refusal === 'fenced') return error
    const why = error.refusal === 'full' ? 'the topic has too many producers' : 'the name or the topic is in use'
    return new PulsarError('ProducerBusy', `producer '${this.#name}' cannot connect to ${this.#request.topic}: ${why}`)
  }

  /** Settings cannot change within a synchronous run, so the entries of one chunk share one lookup. */
  #rulesOf(topic: Topic): Rules {
    if (this.#rules !== undefined) return this.#rules
    queueMicrotask(() => {
      this.#rules = undefined
    })
    this.#rules = { ...policiesOf(topic), requiresSchema: topic.log.requiresSchema }
    return this.#rules
  }

  /** Returns undefined if the entry can be appended at once. */
  #check(
    topic: Topic,
    { transaction }: Command<'send'>,
    { entry, metadata }: Received,
  ): Promise<InTransaction | undefined> | undefined {
    const { transactions, user } = this.#session
    let checking: Promise<void> | undefined
    const { requiresSchema, requiresEncryption, maxMessageBytes } = this.#rulesOf(topic)
    if (requiresEncryption && metadata.encryptionKeys === undefined)
      fail('NotAllowedError', 'Messages must be encrypted')
    // As in Pulsar, the limit does not apply to chunks.
    if (maxMessageBytes > 0 && entry.length > maxMessageBytes && (metadata.chunks ?? 1) <= 1)
      fail('NotAllowedError', `Exceed maximum message size of ${maxMessageBytes} bytes`)
    if (requiresSchema) {
      if (isOpaque(metadata))
        fail('NotAllowedError', 'the topic requires a schema, and cannot check encrypted or chunked messages')
      const values = messagesOf(entry, metadata).map(({ value, isNull }) => (isNull ? null : value))
      checking = checkValues(topic, values, versionIn(metadata.schemaVersion))
    }
    if (transaction === undefined) return checking?.then(() => undefined)
    return Promise.resolve(checking).then(() => transactions.include(user, transaction, topic))
  }

  #append(sent: Sent, { entry, checksum, metadata, span, hasRoom }: Received, within?: InTransaction): void {
    const { topic, writerEpoch } = this.#open ?? fail('ServiceNotReady', 'the producer was closed')
    const { sequenceId, highestSequenceId = sequenceId, publishTime: timeMax, chunk = 0, chunks = 1 } = metadata
    // The chunks of a message share one sequence id.
    const isDeduplicated = chunk >= chunks - 1 && this.#rulesOf(topic).deduplicates
    const sequence = higherOf(sequenceId, highestSequenceId)
    const after = this.#highest
    if (isDeduplicated && sequence > after) this.#highest = sequence
    const own = isDeduplicated && sequence >= 0n ? this.#producer : undefined
    const { producer = own ?? -1, epoch = 0, transaction } = within ?? {}
    const writer = within && own
    const options = {
      producer,
      epoch,
      transaction,
      writer,
      checksum,
      span,
      timeMax,
      writerEpoch,
      sequence,
      after,
      hasRoom,
    }
    topic.partition.append(encodeEntryBlock(entry, options), limits.confirmTimeoutMs, this.#origin).then(
      (offset) => {
        this.#registration?.flow.onStored(span, entry.length)
        this.#receipts.settle(sent, { offset })
      },
      (error) => this.#onFailed(sent, error),
    )
  }

  #onFailed(sent: Sent, error: unknown): void {
    this.#isStopped ||= this.#mustResend(error, sent.command.transaction !== undefined)
    this.#receipts.settle(sent, { error })
  }

  /** Whether the client must send the entry and all later entries again. */
  #mustResend(error: unknown, isInTransaction: boolean): boolean {
    const isDuplicate = error instanceof BlockRefused && error.refusal === 'duplicate'
    return !isDuplicate && refusalOf(error, this.#library, isInTransaction) === undefined
  }

  #respond({ producerId, sequenceId, highestSequenceId, transaction }: Command<'send'>, outcome: Outcome): void {
    const { send } = this.#session
    const topic = this.#open?.topic
    if (topic === undefined) return
    const error = 'error' in outcome ? outcome.error : undefined
    if ('offset' in outcome || (error instanceof BlockRefused && error.refusal === 'duplicate')) {
      const id =
        'offset' in outcome ? { ledgerId: ledgerOf(topic), entryId: outcome.offset } : { ledgerId: -1, entryId: -1 }
      send('sendReceipt', { producerId, sequenceId, highestSequenceId, id })
      return
    }
    const refusal = refusalOf(error, this.#library, transaction !== undefined)
    // The Java client recognises a refused batch by its last sequence id.
    const named = this.#library === 'java' ? higherOf(sequenceId, highestSequenceId ?? sequenceId) : sequenceId
    if (refusal === undefined) this.#disconnect()
    else send('sendError', { producerId, sequenceId: named, ...failureOf(refusal) })
  }

  /** The client then creates the producer again, and sends all entries that have no receipt, in order. */
  #disconnect(): void {
    const { producerId, requestId } = this.#request
    const isWaiting = this.#open === undefined
    this.#open = undefined
    if (this.#isClosed) return
    const failure = failureOf(new PulsarError('ServiceNotReady', 'the producer has lost its place'))
    if (isWaiting) this.#session.send('error', { requestId, ...failure })
    else this.#session.send('closeProducer', { producerId, requestId: unrequested })
    this.close().catch(reporting(this.#session, 'close a producer'))
  }
}

/** Returns undefined if the entry's checksum is wrong. Throws `WireError`. */
function receivedOf(payload: Payload): Received | undefined {
  const checked = entryOf(payload)
  if (checked === undefined) return undefined
  const { entry, checksum } = checked
  const metadata = metadataOf(entry)
  return { entry, checksum, metadata, span: countOf(metadata, entry), hasRoom: payload.hasRoom }
}

function higherOf(a: Long, b: Long): bigint {
  return BigInt(a > b ? a : b)
}
