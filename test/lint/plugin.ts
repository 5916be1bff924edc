import { heldPromise } from './held-promise.ts'
import { silentCatch } from './silent-catch.ts'

export default { meta: { name: 'grapevine' }, rules: { 'held-promise': heldPromise, 'silent-catch': silentCatch } }
