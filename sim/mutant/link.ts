/** Bugs in the forwarder, which the linked runs must catch. */
import type { Mutant } from './mutant.ts'

export const linkMutants: Mutant[] = [
  {
    name: 'acknowledge-before-the-destination-confirms',
    file: 'node/messaging/forward/forwarder.ts',
    find: '    const { count, refused = [], problem } = await destination(parcels)\n',
    replace:
      '    destination(parcels).catch(awaitedElsewhere)\n    const { count, refused = [], problem }: Outcome = { count: parcels.length }\n',
    breaks: 'G1',
    workload: 'links',
    why: 'a source forgets a message that its destination never got',
  },
  {
    name: 'forget-the-position',
    file: 'node/messaging/forward/deposits.ts',
    find: 'new Positions(replica.registers.get(register)?.value)',
    replace: 'new Positions()',
    breaks: 'G9',
    workload: 'links',
    why: 'a message whose confirmation was lost is stored again',
  },
  {
    name: 'forget-the-birth',
    file: 'node/messaging/forward/born-positions.ts',
    find: 'new Positions(this.#registers.get(register)?.value)',
    replace: 'new Positions()',
    breaks: 'G9',
    workload: 'short-links',
    why: 'a record that arrives by two paths is stored twice',
  },
  {
    name: 'note-a-birth-too-many',
    file: 'node/messaging/forward/born-positions.ts',
    find: '{ rank, position } = birth',
    replace: '[rank, position] = [birth.rank, birth.position + 1]',
    breaks: 'G1',
    workload: 'short-links',
    why: 'a log skips a record that no path has brought',
  },
  {
    name: 'keep-the-id-of-a-schema',
    file: 'node/broker/link/schemas.ts',
    find: 'value: withFramedId(parcel.value, id) }',
    replace: 'value: parcel.value }',
    breaks: 'G1',
    workload: 'short-links',
    why: 'the destination reads a record with another schema',
  },
]
