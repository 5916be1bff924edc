/**
 * Names the stretches of a forwarded partition. A partition that was restored, recovered or cloned gives an offset to a
 * second record, and the destination must not take that record for a duplicate. Each leader therefore writes a new
 * random name into a register before its first record. A partition that nobody forwards has no such register.
 */
import { limits } from '../../base/limits.ts'
import type { TopicName } from '../../base/types.ts'
import { jsonOf } from '../../base/wire/json.ts'
import type { LogContext } from '../log/context.ts'
import type { LeaderCall, Replica } from '../log/contract.ts'
import type { Register } from '../log/state/registers.ts'

type Stretch = readonly [from: number, name: string]

const register = 'origins'
const stretchesMax = 1_000
/** The leader answers once it has committed the record at `offset`, and with it the record's name. */
const originsCall: LeaderCall<{ offset: number }, { stretches: Stretch[] }> = { name: 'origins' }

export class Origins {
  readonly #logs: LogContext
  readonly #leaderships = new WeakSet<object>()

  constructor(logs: LogContext) {
    this.#logs = logs
    logs.calls.serve(originsCall, (replica, { offset }) => this.#answer(replica, offset))
  }

  /** Call this before each append. Returns false if the append must be sent again. */
  beforeAppend(replica: Replica): boolean {
    const { leadership, registers, start, end } = replica
    if (leadership === undefined || this.#leaderships.has(leadership)) return true
    const known = stretchesIn(registers.get(register))
    const needed = known.filter(([from], at) => from < end && (known[at + 1]?.[0] ?? end) > start)
    if (known.length > 0 && !this.#write(replica, [...needed.slice(-stretchesMax), this.#newStretch(end)])) return false
    this.#leaderships.add(leadership)
    return true
  }

  /** Returns a function that names the origin of each record up to `offset`. Pass -1 only to start the naming. */
  async upTo(topic: TopicName, offset: number): Promise<(offset: number) => string> {
    const { stretches } = await this.#logs.calls.ask(topic, originsCall, { offset }, limits.forwardPatienceMs)
    return (at) => ((stretches.findLast((stretch) => stretch[0] <= at) ?? stretches[0]) as Stretch)[1]
  }

  async #answer(replica: Replica, offset: number): Promise<{ stretches: Stretch[] } | undefined> {
    const { registers } = replica
    if (registers.get(register) === undefined && !this.#write(replica, [this.#newStretch(0)])) return undefined
    const isKnown = () => offset < replica.committedEnd && registers.committed(register) !== undefined
    if (!isKnown()) await new Promise<void>((resolve) => replica.confirm(resolve))
    return isKnown() ? { stretches: stretchesIn(registers.committed(register)) } : undefined
  }

  #newStretch(from: number): Stretch {
    return [from, Buffer.from(this.#logs.random.bytes(12)).toString('base64url')]
  }

  #write(replica: Replica, stretches: readonly Stretch[]): boolean {
    return replica.setRegisters(new Map([[register, Buffer.from(JSON.stringify(stretches))]]))
  }
}

function stretchesIn(stored: Register | undefined): Stretch[] {
  return (stored && jsonOf<Stretch[]>(stored.value)) ?? []
}
