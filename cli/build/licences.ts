/** The licences of the libraries in a bundle, which ask that their text goes with the code. */
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Files } from './bundle.ts'

export function licencesOf(files: Files): string {
  const modules = files.flatMap((file) => (file.type === 'chunk' ? file.moduleIds : []))
  const folders = modules.map((id) => /^.*\/node_modules\/(?:@[^/]+\/)?[^/]+/.exec(id.replaceAll('\\', '/'))?.[0])
  const packages = [...new Set(folders.filter((folder) => folder !== undefined))].sort()
  return packages.map(licenceOf).join(`\n${'-'.repeat(80)}\n`)
}

function licenceOf(folder: string): string {
  const { name, version, license } = JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8'))
  const names = readdirSync(folder).filter((file) => /^(licen[cs]e|notice|copying)/i.test(file))
  const texts = names.map((file) => readFileSync(join(folder, file), 'utf8').trim())
  return [`${name} ${version} (${license})\n`, ...texts].join('\n')
}
