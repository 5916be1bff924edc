/** The real network, which a client of the local API never loads. */
import { tcp } from '@libp2p/tcp'
import { limits } from '../../base/limits.ts'
import type { NetworkParts } from '../../base/ports.ts'
import { fastAes } from './aes.ts'
import { chacha } from './cipher.ts'
import { fastNoise } from './noise.ts'
import { testConnection } from './self-test.ts'
import { stopwatch, systemClock } from './system.ts'

/** Without `exclusive`, workers of `node:cluster` would share one port. The type in @libp2p/tcp lacks this option. */
const listenOptions: object = { exclusive: true }

/** Node allows 250 ms per address by default, which is too short for a satellite link. */
const dialOptions: object = { autoSelectFamilyAttemptTimeout: 1_000 }

/**
 * Returns the TCP transport and the ciphers. The Noise `prologue` is derived from the cluster secret. Two peers use the
 * first cipher in the list that both support.
 */
export function systemNetwork(prologue: Uint8Array, connectionsMax = limits.connectionsMax * 2): NetworkParts {
  const aes = fastAes(stopwatch)
  return {
    transports: [
      tcp({
        // `node/network/friends` detects dead peers, so this timeout is long enough to leave quiet sockets open.
        inboundSocketInactivityTimeout: limits.socketIdleMs,
        outboundSocketInactivityTimeout: limits.socketIdleMs,
        maxConnections: connectionsMax,
        listenOpts: listenOptions,
        dialOpts: dialOptions,
      }),
    ],
    connectionEncrypters: (aes === undefined ? [chacha] : [aes, chacha]).map((cipher) =>
      withSelfTest(fastNoise({ prologueBytes: prologue }, cipher)),
    ),
  }
}

type EncrypterFactory = NonNullable<NetworkParts['connectionEncrypters']>[number]

let selfTest: Promise<void> | undefined

/**
 * Runs the self-test before libp2p starts any component. If the test failed later, the components that had already
 * started would keep the process alive.
 */
function withSelfTest(factory: EncrypterFactory): EncrypterFactory {
  return (components) => {
    const encrypter = factory(components)
    const beforeStart = () => {
      selfTest ??= testConnection(encrypter, components.logger, systemClock)
      return selfTest
    }
    return Object.assign(encrypter, { beforeStart, start: () => undefined, stop: () => undefined })
  }
}
