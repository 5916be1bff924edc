/** The features that a peer announces, and the request that would change them. */
import { attempt, fail } from './errors.ts'
import { type Handlers, requireCluster } from './session.ts'

/** Clients use KIP-848, KIP-890 and KIP-932 only if the cluster announces these features. */
export const features: readonly { name: string; level: number }[] = [
  { name: 'group.version', level: 1 },
  { name: 'share.version', level: 1 },
  { name: 'transaction.version', level: 2 },
]

export const featureHandlers: Handlers<'updateFeatures'> = {
  /** Succeeds if nothing would change, so that a script can switch on what is already on. */
  updateFeatures: ({ featureUpdates }, { session }) =>
    attempt(() => {
      requireCluster(session, 'alter')
      for (const { feature, maxVersionLevel } of featureUpdates)
        if (maxVersionLevel !== (features.find(({ name }) => name === feature)?.level ?? 0))
          fail('INVALID_UPDATE_VERSION', `The level of ${feature} is fixed by the release of Grapevine.`)
      return { errorMessage: null, results: featureUpdates.map(({ feature }) => ({ feature, errorMessage: null })) }
    }),
}
