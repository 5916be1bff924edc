/** Lists the libraries in our bundles, which users' own tools cannot see: their licences, and a bill of materials. */
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { version as ourVersion } from '../../node/index.ts'
import type { Files } from './bundle.ts'

interface Library {
  name: string
  version: string
  /** An SPDX expression. */
  license: string
  folder: string
}

/** A shorter file only links to its licence. */
const textCharsMin = 400

export function librariesOf(files: Files): Library[] {
  const modules = files.flatMap((file) => (file.type === 'chunk' ? file.moduleIds : []))
  const folders = modules.flatMap((id) => /^.*\/node_modules\/(?:@[^/]+\/)?[^/]+/.exec(id.replaceAll('\\', '/')) ?? [])
  const libraries = new Map<string, Library>()
  for (const folder of new Set(folders.sort())) {
    const { name, version, license } = JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8'))
    libraries.set(`${name}@${version}`, { name, version, license, folder })
  }
  return [...libraries.values()]
}

/** Throws if a library has no licence text, and the folder `licence` has none under its name or its licence. */
export function licencesOf(libraries: readonly Library[]): string {
  const supplied = new Set<string>()
  const sections = libraries.map(({ name, version, license, folder }) => {
    const files = readdirSync(folder).filter((file) => /^(licen[cs]e|notice|copying)/i.test(file))
    const texts = files.map((file) => readFileSync(join(folder, file), 'utf8').trim())
    if (texts.join('').length < textCharsMin) {
      const title = [name, ...String(license).split(' OR ')].find((each) => existsSync(suppliedPath(each)))
      if (title === undefined) throw new Error(`${name} has no licence text: add it as cli/build/licence/${name}.txt`)
      supplied.add(title)
      texts.push(`See "Licence text: ${title}" at the end of this file.`)
    }
    return [`${name} ${version} (${license})\n`, ...texts].join('\n')
  })
  const appendix = [...supplied].map(
    (title) => `Licence text: ${title}\n\n${readFileSync(suppliedPath(title), 'utf8')}`,
  )
  return [...sections, ...appendix].join(`\n${'-'.repeat(80)}\n`)
}

function suppliedPath(title: string): string {
  return join(import.meta.dirname, 'licence', `${title}.txt`)
}

/** Returns a CycloneDX document. `npm sbom` would list all development tools, or none of the bundled libraries. */
export function billOfMaterials(libraries: readonly Library[]): object {
  return {
    bomFormat: 'CycloneDX',
    specVersion: '1.5',
    version: 1,
    metadata: { component: { type: 'application', name: 'grapevine', version: ourVersion } },
    components: libraries.map(({ name, version, license }) => ({
      type: 'library',
      name,
      version,
      purl: `pkg:npm/${name.replace('@', '%40')}@${version}`,
      ...(license && { licenses: [{ expression: license }] }),
    })),
  }
}
