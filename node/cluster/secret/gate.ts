/**
 * Holds this peer's keyring, and checks that every connected peer has the current secret. When the secret changes, each
 * peer either gets the new secret over its existing connection, or is disconnected at once.
 */
import type { Connection, MessageStream, MultiaddrConnection, Stream } from '@libp2p/interface'
import { within } from '../../base/async.ts'
import { limits } from '../../base/limits.ts'
import type { Ports } from '../../base/ports.ts'
import type { PeerId } from '../../base/types.ts'
import type { Host } from '../../network/host/host.ts'
import { type AdmissionParts, admit } from './admission.ts'
import { type Channel, withChannel } from './channel.ts'
import { admissionProtocol, withAdmission } from './encrypters.ts'
import { currentOf, foundingSecretOf, isKept, isSameKey, type Keyring, type Secret, succeeds } from './keyring.ts'
import type { Tickets } from './tickets.ts'
import type { Saved, Vault } from './vault.ts'

export interface GateOptions {
  readonly ports: Ports
  readonly saved: Saved
  readonly vault: Vault
  readonly tickets: Tickets
  readonly isDefault: boolean
}

export class Gate {
  /** The ports for the host. Their encrypters pass each new connection through this gate. */
  readonly ports: Ports
  readonly tickets: Tickets
  readonly #options: GateOptions
  readonly #opened = Promise.withResolvers<AdmissionParts>()
  /**
   * The newest secret that the other side of a connection has proved. The key is the connection's `timeline`, the only
   * object that libp2p's raw connection and upgraded connection have in common.
   */
  readonly #proved = new WeakMap<object, Secret>()
  #keyring: Keyring
  #dropOriginals: () => void = () => undefined
  #reviewAll: () => void = () => undefined

  constructor(options: GateOptions) {
    this.#options = options
    this.#keyring = options.saved.keyring
    this.tickets = options.tickets
    this.ports = withAdmission(options.ports, {
      admit: (channel, peer, raw) => this.#admit(channel, peer, (raw as MessageStream & MultiaddrConnection).timeline),
      onStart: (dropOriginals) => {
        this.#dropOriginals = dropOriginals
        if (currentOf(this.#keyring).generation > 0) dropOriginals()
      },
    })
  }

  /** Whether the founding secret is the account's or the data directory's, rather than one that the user chose. */
  get isDefault(): boolean {
    return this.#options.isDefault
  }

  get keyring(): Keyring {
    return this.#keyring
  }

  /** Admissions wait for this call, because they need to know which peers were removed. */
  async open(host: Host, isRemoved: (peer: PeerId) => boolean): Promise<void> {
    const { libp2p } = host
    const onStream = (stream: Stream, connection: Connection) => this.#readmit(host, connection, async () => stream)
    await libp2p.handle(admissionProtocol, onStream, { runOnLimitedConnection: true })
    // The secret can change between the admission of a connection and its opening.
    libp2p.addEventListener('connection:open', ({ detail }) => this.#review(host, detail, isRemoved))
    this.#reviewAll = () => {
      for (const connection of [...libp2p.getConnections()]) this.#review(host, connection, isRemoved)
    }
    const adopt = (next: Keyring) => this.#adopt(next)
    this.#opened.resolve({ me: host.id, tickets: this.tickets, keyring: () => this.#keyring, adopt, isRemoved })
  }

  /** Switches to a keyring that this peer has created. The keyring is on disk before any other peer gets it. */
  async rotateTo(next: Keyring): Promise<void> {
    await this.#save(next)
    await this.#adopt(next)
  }

  async #adopt(next: Keyring): Promise<void> {
    if (!succeeds(next, this.#keyring)) return
    const { log } = this.#options.ports
    this.#keyring = next
    this.#dropOriginals()
    this.#reviewAll()
    log.info({ generation: currentOf(next).generation }, 'using a new cluster secret')
    // A full disk must not keep the old secret valid. After a restart, other peers send the keyring again.
    await this.#save(next).catch((error) => log.warn({ err: error }, 'cannot save the new cluster secret'))
  }

  #save(keyring: Keyring): Promise<void> {
    const { vault, saved } = this.#options
    return vault.save({ ...saved, keyring })
  }

  async #admit(channel: Channel, peer: PeerId, timeline: object): Promise<void> {
    const secret = await admit(channel, peer, await this.#opened.promise)
    if (secret.generation >= this.#provedOn(timeline).generation) this.#proved.set(timeline, secret)
  }

  /** If a connection skipped the admission, its Noise handshake has already checked the founding secret. */
  #provedOn(timeline: object): Secret {
    return this.#proved.get(timeline) ?? foundingSecretOf(this.#keyring.mesh)
  }

  #review(host: Host, connection: Connection, isRemoved: (peer: PeerId) => boolean): void {
    const peer = connection.remotePeer.toString() as PeerId
    const proved = this.#provedOn(connection.timeline)
    if (isSameKey(proved.key, currentOf(this.#keyring).key)) return
    if (!isKept(this.#keyring, peer, proved) || isRemoved(peer)) connection.abort(new Error('it has an old secret'))
    else {
      const open = (signal: AbortSignal) =>
        connection.newStream(admissionProtocol, { signal, runOnLimitedConnection: true })
      this.#readmit(host, connection, open)
    }
  }

  /** Repeats the admission on a stream of an open connection. Closes the connection if the admission fails. */
  #readmit(host: Host, connection: Connection, open: (signal: AbortSignal) => Promise<Stream>): void {
    const peer = connection.remotePeer.toString() as PeerId
    within(host.clock, limits.dialTimeoutMs, async (signal) => {
      const stream = await open(signal)
      await withChannel(stream, signal, (channel) => this.#admit(channel, peer, connection.timeline))
      await stream.close({ signal })
    }).catch((error: Error) => connection.abort(error))
  }
}
