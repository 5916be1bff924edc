import { type Expected, sendErrors } from '../../base/tasks.ts'

/** The operating failures on both sides of the local API. See `base/tasks.ts`. */
export const apiErrors: Expected = [...sendErrors, 'SubscriptionInUse', 'ApiFailed']
