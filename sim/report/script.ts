/** Returns the report's script. The package has it as one file, and a git clone bundles it from `page/`. */
import { execFileSync } from 'node:child_process'
import { existsSync, readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { dirname, join } from 'node:path'

let script: string | undefined

export function pageScript(): string {
  const source = join(import.meta.dirname, 'page/main.ts')
  script ??= existsSync(source) ? bundled(source) : readFileSync(join(import.meta.dirname, 'page.js'), 'utf8')
  return script
}

/** Uses a child process, because Rolldown's API is asynchronous and `reportHtml` is not. */
function bundled(source: string): string {
  const rolldown = join(dirname(createRequire(import.meta.url).resolve('rolldown/package.json')), 'bin/cli.mjs')
  const options = ['--format', 'iife', '--log-level', 'silent']
  return execFileSync(process.execPath, [rolldown, source, ...options], { encoding: 'utf8', cwd: dirname(source) })
}
