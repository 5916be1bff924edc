/**
 * Imports RabbitMQ users, with their password hashes and permissions. An import only adds: it never changes passwords
 * or permissions that the cluster already has.
 */

import { isError } from '../../base/errors.ts'
import { limits } from '../../base/limits.ts'
import type { Account } from '../../broker/accounts.ts'
import { type PasswordHash, passwordHash } from '../../broker/passwords.ts'
import { checkRights, checkUserName, type MeshUsers } from '../../broker/users.ts'
import type { Broker } from '../contract.ts'
import {
  type DefinedPermission,
  type DefinedTopicPermission,
  type DefinedUser,
  type Definitions,
  invalid,
} from './definitions.ts'
import { problemOfRoutes, userLimits } from './parameters.ts'
import { SettingsPlan } from './settings-plan.ts'
import type { Skipped } from './skipped.ts'
import type { Undo } from './undo.ts'

export interface UsersPlan {
  /** How many of the users and permissions in the imported RabbitMQ definitions will exist after `apply`. */
  readonly counts: { users: number; permissions: number }
  readonly skipped: readonly Skipped[]
  apply(undo: Undo): Promise<void>
}

/**
 * Checks the users and permissions against those of the cluster, without changing anything. Rejects with
 * `InvalidOption`.
 */
export async function planUsers(broker: Broker, definitions: Definitions): Promise<UsersPlan> {
  await broker.users.accounts.ready()
  const plan = new Plan(broker)
  for (const user of definitions.users) await plan.addUser(user)
  for (const permission of definitions.permissions) plan.addPermission(permission)
  for (const permission of definitions.topicPermissions) plan.addTopicPermission(permission)
  return plan
}

type Step = (undo: Undo) => Promise<void>

class Plan implements UsersPlan {
  readonly #users: MeshUsers
  readonly counts = { users: 0, permissions: 0 }
  readonly skipped: Skipped[]
  readonly #settings: SettingsPlan
  /** For each user name in the definitions, whether that user is imported. */
  readonly #isImported = new Map<string, boolean>()
  readonly #userSteps: Step[] = []
  readonly #rightsSteps: Step[] = []

  constructor(broker: Broker) {
    this.#users = broker.users
    this.#settings = new SettingsPlan(broker)
    this.skipped = this.#settings.skipped
  }

  async addUser(user: DefinedUser): Promise<void> {
    const { name, tags } = user
    if (this.#isImported.has(name)) throw invalid(`have the user ${JSON.stringify(name)} twice`)
    const account = this.#users.accounts.find(name)
    const reason = refusalOf(() => checkUserName(name)) ?? (await this.#problemOf(user, account))
    this.#isImported.set(name, reason === undefined)
    if (reason !== undefined) return void this.skipped.push({ what: 'user', name, reason })
    this.counts.users++
    if (tags.some((tag) => tag !== 'administrator')) this.#settings.add('user tags', 'userTags', [name], tags)
    for (const limit of userLimits) {
      const max = user.limits[limit]
      if (typeof max === 'number' && max >= 0) this.#settings.add('user limit', 'userLimit', [name, limit], max)
    }
    if (account === undefined) this.#userSteps.push((undo) => this.#create(user, undo))
  }

  async #create(user: DefinedUser, undo: Undo): Promise<void> {
    const { name, password, tags } = user
    const administrator = tags.includes('administrator')
    try {
      if (password === '') await this.#users.addHashed(name, administrator, hashOf(user))
      else await this.#users.add(name, { password, administrator })
      undo.add(() => this.#users.remove(name))
    } catch (error) {
      // Another peer may have imported the same user since the plan. Its password arrives after the user.
      const account = this.#users.accounts.find(name)
      if (!isError(error, 'InvalidOption') || account === undefined) throw error
      if (account.password !== undefined && (await this.#problemOf(user, account)) !== undefined) throw error
    }
  }

  addPermission(permission: DefinedPermission): void {
    const reason = this.#planPermission(permission)
    if (reason === undefined) this.counts.permissions++
    else this.skipped.push({ what: 'permission', name: permission.user, vhost: permission.vhost, reason })
  }

  /** A topic permission restricts its user, so an unusable one forbids all routing keys. */
  addTopicPermission(permission: DefinedTopicPermission): void {
    const { user: name, vhost, exchange, write, read } = permission
    const skip = (reason: string) => void this.skipped.push({ what: 'topic permission', name, vhost, reason })
    if (!(this.#isImported.get(name) ?? this.#users.accounts.find(name))) {
      skip('its user is not imported')
      return
    }
    const problem = problemOfRoutes(permission)
    if (problem !== undefined) skip(`the user may use no routing key of ${exchange}, because ${problem}`)
    this.#settings.add(
      'topic permission',
      'userRoutes',
      [name, vhost, exchange],
      problem ? { write: '', read: '' } : { write, read },
    )
  }

  /** The restrictions of a user apply before the user gets any permission. */
  async apply(undo: Undo): Promise<void> {
    await run(this.#userSteps, undo)
    await this.#settings.apply(undo)
    await run(this.#rightsSteps, undo)
  }

  /** Adds the import of one permission to the plan. If the permission must be skipped, returns the reason instead. */
  #planPermission({ user: name, vhost, ...rights }: DefinedPermission): string | undefined {
    const account = this.#users.accounts.find(name)
    if (!(this.#isImported.get(name) ?? account !== undefined)) return 'its user is not imported'
    const refusal = refusalOf(() => checkRights(vhost, rights))
    if (refusal !== undefined) return refusal
    const known = account?.summary().rights.find(({ namespace }) => namespace === vhost)
    if (known === undefined)
      this.#rightsSteps.push(async (undo) => {
        await this.#users.setRights(name, vhost, rights)
        undo.add(() => this.#users.clearRights(name, vhost))
      })
    else if (known.configure !== rights.configure || known.write !== rights.write || known.read !== rights.read)
      return 'the user already has different permissions in this vhost, which are kept'
    return undefined
  }

  async #problemOf(user: DefinedUser, account: Account | undefined): Promise<string | undefined> {
    const { password, password_hash: given } = user
    if (password.length > limits.passwordCharsMax) return 'its password is too long'
    const hash = hashOf(user)
    if (password === '' && given !== '' && hash === undefined)
      return 'its password has neither a SHA-256 nor a SHA-512 hash: add the user with `grapevine user create`'
    if (account === undefined) return undefined
    const isSame =
      password === ''
        ? account.password?.hash.salted === hash?.salted
        : await this.#users.accounts.hasPassword(account, password)
    return isSame ? undefined : 'the user already exists with a different password, which is kept'
  }
}

async function run(steps: Step[], undo: Undo): Promise<void> {
  while (steps.length > 0) {
    const begun = steps.splice(0, limits.importedAtOnce).map((step) => step(undo))
    await Promise.allSettled(begun)
    await Promise.all(begun)
  }
}

export function hashOf({ password_hash: salted, hashing_algorithm: algorithm }: DefinedUser): PasswordHash | undefined {
  return passwordHash.safeParse({ algorithm: algorithm.replace('rabbit_password_hashing_', '').toLowerCase(), salted })
    .data
}

/** Runs `check`, and returns the message if it throws `InvalidOption`. */
function refusalOf(check: () => unknown): string | undefined {
  try {
    check()
    return undefined
  } catch (error) {
    if (isError(error, 'InvalidOption')) return error.message
    throw error
  }
}
