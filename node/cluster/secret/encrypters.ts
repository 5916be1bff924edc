/**
 * Adds a variant of each connection encrypter that runs an admission after its handshake. The original encrypters put
 * the founding secret into the Noise prologue.
 */
import type { ConnectionEncrypter, MessageStream, Upgrader } from '@libp2p/interface'
import type { NetworkParts, Ports } from '../../base/ports.ts'
import type { PeerId } from '../../base/types.ts'
import { type Channel, withChannel } from './channel.ts'

export interface EncrypterHooks {
  /** Rejects to refuse the connection. `raw` is the connection before encryption. */
  admit(channel: Channel, peer: PeerId, raw: MessageStream): Promise<void>
  /** Called before the host listens. `dropOriginals` leaves the host with only the variants. */
  onStart(dropOriginals: () => void): void
}

type EncrypterFactory = NonNullable<NetworkParts['connectionEncrypters']>[number]
type Secure = ConnectionEncrypter['secureInbound']

export const admissionProtocol = '/grapevine/admission/1'
/** The prologue contains no secret, because the two sides may have different secrets, or only an invite. */
const prologue = Buffer.from('grapevine admission 1\n')

export function withAdmission(ports: Ports, hooks: EncrypterHooks): Ports {
  return {
    ...ports,
    network(original, ...rest) {
      const parts = ports.network(original, ...rest)
      const variants = (ports.network(prologue, ...rest).connectionEncrypters ?? []).map((each) =>
        variantOf(each, hooks),
      )
      // The originals come first, so two peers that both have the founding secret need no admission.
      return { ...parts, connectionEncrypters: [...(parts.connectionEncrypters ?? []), ...variants] }
    },
  }
}

function variantOf(factory: EncrypterFactory, hooks: EncrypterHooks): EncrypterFactory {
  return (components) => {
    const inner: ConnectionEncrypter = factory(components)
    const admitting = (secure: Secure): Secure => {
      return async (raw, options) => {
        const secured = await secure(raw, options)
        // libp2p refuses a connection to our own identity.
        if (secured.remotePeer.equals(components.peerId)) return secured
        const peer = secured.remotePeer.toString() as PeerId
        await withChannel(secured.connection, options?.signal, (channel) => hooks.admit(channel, peer, raw))
        return secured
      }
    }
    return {
      protocol: admissionProtocol + inner.protocol,
      secureInbound: admitting(inner.secureInbound.bind(inner)),
      secureOutbound: admitting(inner.secureOutbound.bind(inner)),
      start: () => hooks.onStart(() => dropOriginals(components.upgrader)),
      stop: () => undefined,
    }
  }
}

function dropOriginals(upgrader: Upgrader): void {
  const encrypters = upgrader.getConnectionEncrypters()
  for (const protocol of encrypters.keys()) if (!protocol.startsWith(admissionProtocol)) encrypters.delete(protocol)
}
