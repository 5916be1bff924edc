/** Rolls back an import that has failed partway, for example because the disk is full or a quota is reached. */
import type { Scope } from '../../broker/scope.ts'
import type { DefinedBinding } from './definitions.ts'

export class Undo {
  readonly #steps: (() => Promise<unknown>)[] = []

  add(step: () => Promise<unknown>): void {
    this.#steps.push(step)
  }

  /**
   * Adds a rollback step that removes the `planned` bindings. Call this before creating the bindings. The method notes
   * which bindings already exist, so that the rollback does not remove those.
   */
  async addBindings(scope: Scope, planned: readonly DefinedBinding[]): Promise<void> {
    const pairs = new Set(planned.map(({ source, destination }) => JSON.stringify([source, destination])))
    const before = new Set((await scope.exchanges.list()).bindings.map((binding) => JSON.stringify(binding)))
    this.add(async () => {
      for (const binding of (await scope.exchanges.list()).bindings) {
        const { source, name, to, ...options } = binding
        if (before.has(JSON.stringify(binding)) || !pairs.has(JSON.stringify([source, name]))) continue
        if (to === 'exchange') await scope.exchanges.link('unbind', name, source, options)
        else await (await scope.queues.find(name))?.bind('unbind', source, options)
      }
    })
  }

  /** Runs the rollback steps in reverse order. Resolves with the number of steps that failed. */
  async run(): Promise<number> {
    let failed = 0
    // The caller reports the error that caused the rollback, and how many steps could not be undone.
    for (const step of this.#steps.splice(0).reverse()) {
      // The caller reports the error that caused the rollback, and how many steps could not be undone.
      await step().catch(() => failed++)
    }
    return failed
  }
}
