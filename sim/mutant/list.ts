/** All mutants. A mutant is a planted bug that breaks one of the guarantees G1 to G10, or the rules for deletion. */
import { confirmationMutants } from './confirmation.ts'
import { gatewayMutants } from './gateways.ts'
import { groupMutants } from './group.ts'
import { jobMutants } from './jobs.ts'
import { kafkaMutants } from './kafka.ts'
import { linkMutants } from './link.ts'
import { metadataMutants } from './metadata.ts'
import type { Mutant } from './mutant.ts'
import { nameMutants } from './names.ts'
import { outdatedMutants } from './outdated.ts'
import { queueMutants } from './queue.ts'
import { registryMutants } from './registry.ts'
import { sharingMutants } from './sharing.ts'
import { stateMutants } from './state.ts'
import { storeMutants } from './store.ts'
import { syncMutants } from './sync.ts'
import { topicMutants } from './topic.ts'

export const mutants: readonly Mutant[] = [
  ...storeMutants,
  ...syncMutants,
  ...topicMutants,
  ...confirmationMutants,
  ...groupMutants,
  ...queueMutants,
  ...registryMutants,
  ...nameMutants,
  ...metadataMutants,
  ...gatewayMutants,
  ...kafkaMutants,
  ...sharingMutants,
  ...jobMutants,
  ...stateMutants,
  ...outdatedMutants,
  ...linkMutants,
]
