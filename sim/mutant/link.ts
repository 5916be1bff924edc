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
]
