/**
 * Keeps a member's settings in sync with the settings of its group. When an application on this peer requests other
 * settings, this file computes the change to publish to the group.
 */
import type { GrapevineError } from '../../errors.ts'
import type { GroupSettings, TopicName } from '../../types.ts'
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
   * Remembers the requested settings. Returns true if they differ from the previous request on this peer. The caller
   * ignores a repeated request, because applying it again could undo another member's later change.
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
   * Adopts the settings of the group. Returns an error instead if a fixed setting, such as `type`, differs from ours.
   */
  adopt(): GrapevineError<'GroupConflict'> | undefined {
    const { topic, settings } = this.#options
    const shared = this.#state.settings
    const conflict = shared && conflictOf(this.#options, settings, shared)
    // Ignore the `deadLetter` setting if it names the group's own topic, because the dead letters would then be
    // redelivered for ever.
    if (conflict === undefined)
      Object.assign(settings, shared, shared?.deadLetter === topic && { deadLetter: settings.deadLetter })
    return conflict
  }
}

function namesIn(asked: GroupChange): (keyof GroupChange)[] {
  return Object.keys(asked) as (keyof GroupChange)[]
}
