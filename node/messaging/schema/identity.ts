/** Decides whether a schema is one that the catalog has. See docs/concepts/schemas.md, "Subjects, versions and ids". */
import type { Catalog, Version } from './catalog.ts'
import { sortedJson } from './compiled.ts'
import type { Candidate, Compiler } from './compiler.ts'
import { type Contract, merged, numbered, propertyOf, versionProperty } from './contract.ts'

export class Identity {
  readonly #compiler: Compiler
  readonly #candidate: Candidate
  readonly #catalog: Catalog
  /** Whether spelling counts, such as the order of keys. */
  readonly #isExact: boolean

  constructor(compiler: Compiler, candidate: Candidate, catalog: Catalog, isExact: boolean) {
    this.#compiler = compiler
    this.#candidate = candidate
    this.#catalog = catalog
    this.#isExact = isExact
  }

  /** Returns the first of the versions that has the candidate's schema and this contract. */
  async among(versions: Iterable<Version>, contract: Contract): Promise<Version | undefined> {
    const text = textOf(contract)
    return this.#find(versions, (version) => textOf(version) === text)
  }

  /** Like `among` for the versions of one subject, newest first. The number in the metadata may be left out. */
  async inSubject(versions: readonly Version[], contract: Contract): Promise<Version | undefined> {
    const [text, asked] = [textOf(numbered(contract, undefined)), propertyOf(contract, versionProperty)]
    const hasNumber = (version: Version) =>
      asked === undefined || asked === (propertyOf(version, versionProperty) ?? String(version.version))
    return this.#find(versions.toReversed(), (each) => hasNumber(each) && textOf(numbered(each, undefined)) === text)
  }

  async #find(versions: Iterable<Version>, hasContract: (version: Version) => boolean): Promise<Version | undefined> {
    const { print, forms } = this.#candidate
    for (const version of versions) {
      if (version.forms === undefined) {
        // Earlier releases stored only the print, which leaves out Protobuf's options.
        if (version.print !== print || !hasContract(version)) continue
        if ((await this.#compiler.formsOf(version, this.#catalog)).normal === forms.normal) return version
      } else if (version.forms.normal === forms.normal && hasContract(version)) {
        if (!this.#isExact || (version.forms.exact ?? forms.exact) === forms.exact) return version
      }
    }
    return undefined
  }
}

function textOf(contract: Contract): string {
  return sortedJson(merged(contract))
}
