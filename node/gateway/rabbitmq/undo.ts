/** Takes back the steps of an import that has failed midway, as on a full disk or at a quota. */
import type { Scope } from '../../broker/scope.ts'
import type { DefinedBinding } from './definitions.ts'

export class Undo {
  readonly #steps: (() => Promise<unknown>)[] = []

  add(step: () => Promise<unknown>): void {
    this.#steps.push(step)
  }

  /** Call this before the bindings are made. Only those that the vhost does not have yet are removed later. */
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

  /** Runs the latest step first. Resolves with the number of steps that have failed. */
  async run(): Promise<number> {
    let failed = 0
    for (const step of this.#steps.splice(0).reverse()) await step().catch(() => failed++)
    return failed
  }
}
