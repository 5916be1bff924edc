/** A temporary copy of the project, so that bugs can be planted without changing the real source. */
import { appendFileSync, cpSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type Mutant, plant } from './mutant.ts'

const root = join(import.meta.dirname, '../..')

/** Planted bugs test the judges, and an assertion would stop many of them before a judge could see their effect. */
export function switchOffAssertions(folder: string): void {
  appendFileSync(join(folder, 'node/base/invariant.ts'), 'Invariants.prototype.check = () => true\n')
}

export class ProjectCopy implements Disposable {
  readonly folder = mkdtempSync(join(tmpdir(), 'grapevine-mutant-'))

  readonly #remove = () => rmSync(this.folder, { recursive: true, force: true })

  constructor({ hasAssertions = false } = {}) {
    process.once('exit', this.#remove)
    for (const name of ['node', 'sim', 'package.json', 'tsconfig.json'])
      cpSync(join(root, name), join(this.folder, name), { recursive: true })
    symlinkSync(join(root, 'node_modules'), join(this.folder, 'node_modules'))
    if (!hasAssertions) switchOffAssertions(this.folder)
  }

  async with<T>(mutant: Mutant, act: () => Promise<T>): Promise<T> {
    const path = join(this.folder, mutant.file)
    const text = readFileSync(path, 'utf8')
    writeFileSync(path, plant(mutant, text))
    try {
      return await act()
    } finally {
      writeFileSync(path, text)
    }
  }

  [Symbol.dispose](): void {
    process.off('exit', this.#remove)
    this.#remove()
  }
}
