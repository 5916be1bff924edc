/**
 * Keeps a member's settings equal to the settings of its group. An application on this peer may request different
 * settings. This file then computes the change that the member publishes to the group.
 */
import type { GrapevineError } from '../../../base/errors.ts'
import type { GroupSettings, TopicName } from '../../../base/types.ts'
import { conflictOf, type GroupChange } from '../settings.ts'
import type { GroupState } from './group-state.ts'
import type { SettingsChange } from './message.ts'

export interface SharedSettingsOptions {
  topic: TopicName
  group: string
  /** The member's settings. The object is updated in place, so all code that holds it sees each change. */
  settings: GroupSettings
  asked: GroupChange
}

export class SharedSettings {
  readonly #options: SharedSettingsOptions
  readonly #state: Pick<GroupState, 'settings' | 'changedAt'>
  #asked: GroupChange

  constructor(options: SharedSettingsOptions, state: Pick<GroupState, 'settings' | 'changedAt'>) {
    this.#options = options
    this.#state = state
    this.#asked = options.asked
  }

  initial(): GroupSettings {
    return { ...this.#options.settings, ...this.#asked }
  }

  /**
   * Remembers the requested settings. Returns true if they differ from the settings that were last requested on this
   * peer. The caller ignores a request that is only a repeat. Applying a repeat could undo a change that another member
   * has made in the meantime.
   */
  request(asked: GroupChange): boolean {
    const isNew = this.isNew(asked)
    this.#asked = { ...this.#asked, ...asked }
    return isNew
  }

  isNew(asked: GroupChange): boolean {
    return namesIn(asked).some((name) => asked[name] !== this.#asked[name])
  }

  /**
   * Returns the change that is needed to give the group the requested settings. Returns undefined if the group already
   * has them, or if its settings are not known yet.
   */
  missingChange(now: number, asked = this.#asked): SettingsChange | undefined {
    const { settings, changedAt } = this.#state
    const names = namesIn(asked).filter((name) => settings !== undefined && asked[name] !== settings[name])
    if (names.length === 0) return undefined
    const time = Math.max(now, 1 + changedAt)
    return { settings: Object.fromEntries(names.map((name) => [name, asked[name]])), time }
  }

  /**
   * Copies the group's settings into this member's settings. Some settings, such as `type`, can never change. If the
   * group and the member disagree on such a setting, the method copies nothing and returns an error.
   */
  adopt(): GrapevineError<'GroupConflict'> | undefined {
    const { topic, settings } = this.#options
    const shared = this.#state.settings
    const conflict = shared && conflictOf(this.#options, settings, shared)
    // Do not copy the group's `deadLetter` setting if its value is the topic that the group reads. The group would
    // otherwise receive its own dead letters in an endless loop.
    if (conflict === undefined)
      Object.assign(settings, shared, shared?.deadLetter === topic && { deadLetter: settings.deadLetter })
    return conflict
  }
}

function namesIn(asked: GroupChange): (keyof GroupChange)[] {
  return Object.keys(asked) as (keyof GroupChange)[]
}
