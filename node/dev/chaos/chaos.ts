/**
 * Makes a cluster do often what the real brokers may do rarely. The gateways get a peer whose contract is wrapped, so
 * neither they nor the core know of any fault. See docs/start/development.md, "Faults".
 */
import { withOverrides } from '../../base/overrides.ts'
import type { Timer } from '../../base/ports.ts'
import type { Peer } from '../../base/types.ts'
import type { Scope } from '../../broker/scope.ts'
import { type Broker, brokerOf, type PolledQueue } from '../../gateway/contract.ts'
import { systemClock } from '../../network/host/system.ts'
import type { Protocol } from '../../serve.ts'
import type { Member } from '../member.ts'
import type { Dice, Fault } from './dice.ts'
import { faultyCatalog, faultyCoordinator, faultyPolledQueue, realSettlements } from './receiving.ts'
import { faultyLogs, faultyProducer, type Weather } from './sending.ts'

const tickMs = 500

export interface ChaosParts {
  readonly dice: Dice
  readonly members: readonly Member[]
  /** Restarts a member. Restarts run one at a time. */
  restart(member: Member): Promise<void>
}

export class Chaos {
  readonly #parts: ChaosParts
  readonly #timer: Timer
  #restarting: Promise<void> | undefined

  constructor(parts: ChaosParts) {
    this.#parts = parts
    this.#timer = systemClock.every(tickMs, () => this.#tick())
  }

  inject(fault: Fault): void {
    this.#parts.dice.arm(fault)
  }

  close(): void {
    this.#timer.cancel()
  }

  #tick(): void {
    const { dice, members, restart } = this.#parts
    if (this.#restarting !== undefined) return
    const connections = members.flatMap((member) => member.connections)
    if (connections.length > 0 && dice.strikes('disconnect', '', 'the connection of a client is cut'))
      connections[dice.draw('connection', connections.length)]?.destroy()
    if (!dice.strikes('kill', '', 'a peer stops without notice, and starts again')) return
    this.#restarting = restart(members[dice.draw('peer', members.length)] as Member).finally(() => {
      this.#restarting = undefined
    })
  }
}

/** The other protocols promise more: MQTT's QoS 2 has no duplicates, and the management API removes at once. */
const redelivering: readonly Protocol[] = ['amqp', 'stomp', 'openwire']

/** Returns the peer that each protocol serves. */
export function faultyPeers(peer: Peer, dice: Dice): (protocol: Protocol) => Peer {
  const real = brokerOf(peer, 'dev')
  const weather = { dice, clock: real.clock }
  const queue = (...named: Parameters<Peer['queue']>) => faultyPolledQueue(weather, peer.queue(...named) as PolledQueue)
  const [gentle, rough] = [false, true].map((redelivers) => {
    const broker = withOverrides(real, { enter: (...who) => faultyScope(weather, real.enter(...who), redelivers) })
    return withOverrides(peer as Peer & { broker: Broker }, { broker, queue: queue as Peer['queue'] })
  })
  return (protocol) => (redelivering.includes(protocol) ? rough : gentle) as Peer
}

function faultyScope(weather: Weather, scope: Scope, redelivers: boolean): Scope {
  return withOverrides(scope, {
    queues: redelivers ? faultyCatalog(weather, scope.queues) : scope.queues,
    logs: faultyLogs(weather, scope.logs),
    coordinator: faultyCoordinator(weather, scope.coordinator),
    producer: (options) => faultyProducer(weather, `namespace ${scope.namespace}`, scope.producer(options)),
    commit: ({ sends, acks }) => scope.commit({ sends, acks: acks.map((each) => realSettlements.get(each) ?? each) }),
  })
}
