/** The real clock, random number generator and network. The simulator replaces all three. */
import { randomBytes } from 'node:crypto'
import { tcp } from '@libp2p/tcp'
import { limits } from '../../base/limits.ts'
import type { Clock, NetworkParts, Random, Timers } from '../../base/ports.ts'
import { warnOfFailure, withTasks } from '../../base/tasks.ts'
import { fastAes } from './aes.ts'
import { chacha } from './cipher.ts'
import { fastNoise } from './noise.ts'
import { testConnection } from './self-test.ts'

let turnBegan: number | undefined

/**
 * Node fires a timer with a longer delay after 1 ms. A capped timer fires early too, so callers must check the clock.
 */
const timerMsMax = 2 ** 31 - 1

const systemTimers: Timers = {
  now: () => Date.now(),
  after(ms, act) {
    // Use `setImmediate`, because `setTimeout` always waits at least a millisecond.
    if (ms <= 0) {
      const turn = setImmediate(act)
      return { cancel: () => clearImmediate(turn) }
    }
    const timer = setTimeout(act, Math.min(ms, timerMsMax))
    return { cancel: () => clearTimeout(timer) }
  },
  every(ms, act) {
    const timer = setInterval(act, ms)
    return { cancel: () => clearInterval(timer) }
  },
  breathe() {
    const now = performance.now()
    if (turnBegan === undefined) {
      turnBegan = now
      setImmediate(() => {
        turnBegan = undefined
      })
    }
    if (now - turnBegan < limits.turnMs) return undefined
    return systemTurn()
  },
}

export const systemClock: Clock = withTasks(systemTimers, warnOfFailure)

/**
 * A monotonic time in fractional milliseconds, for measuring durations. Setting the system clock does not affect it.
 */
export const stopwatch = (): number => performance.now()

function systemTurn(): Promise<void> {
  return new Promise((resolve) => {
    setImmediate(resolve)
  })
}

let watched = performance.eventLoopUtilization()
let isBusy = false

/**
 * Whether the event loop was busy recently. This is approximate, because time spent waiting for a CPU counts as work.
 */
export function systemIsBusy(): boolean {
  const { active, idle, utilization } = performance.eventLoopUtilization(watched)
  if (active + idle < limits.busyMs) return isBusy
  isBusy = utilization >= limits.busyShare
  watched = performance.eventLoopUtilization()
  return isBusy
}

const aloneMs = 2

/**
 * Returns a function to await before each write to a disk that completes writes immediately. The function yields to the
 * event loop between closely spaced writes, so that records published in the meantime form one batch. The first write
 * after a pause is not delayed.
 */
export function turnBetweenWrites(): () => Promise<void> {
  let last = Number.NEGATIVE_INFINITY
  return async () => {
    const now = performance.now()
    const isAlone = now - last > aloneMs
    last = now
    if (!isAlone) await systemTurn()
  }
}

export const systemRandom: Random = {
  float: () => Math.random(),
  bytes: (count) => new Uint8Array(randomBytes(count)),
}

/** Without `exclusive`, workers of `node:cluster` would share one port. The type in @libp2p/tcp lacks this option. */
const listenOptions: object = { exclusive: true }

/** Node allows 250 ms per address by default, which is too short for a satellite link. */
const dialOptions: object = { autoSelectFamilyAttemptTimeout: 1_000 }

/**
 * Returns the TCP transport and the ciphers. The Noise `prologue` is derived from the cluster secret. Two peers use the
 * first cipher in the list that both support.
 */
export function systemNetwork(prologue: Uint8Array): NetworkParts {
  const aes = fastAes(stopwatch)
  return {
    transports: [
      tcp({
        // `node/network/friends` detects dead peers, so this timeout is long enough to leave quiet sockets open.
        inboundSocketInactivityTimeout: limits.socketIdleMs,
        outboundSocketInactivityTimeout: limits.socketIdleMs,
        maxConnections: limits.connectionsMax * 2,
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
