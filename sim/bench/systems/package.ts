import { execFileSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join, resolve } from 'node:path'

const root = join(import.meta.dirname, '../../..')
let isBuilt = false

export const checkouts = { grapevine: root, 'grapevine-before': process.env.GRAPEVINE_BEFORE }

/** Returns the name and installed version of a package, such as `amqplib 2.3.1`. */
export function installed(name: string): string {
  return `${name} ${versionAt(join(root, 'node_modules', name))}`
}

export function versionAt(folder: string | undefined): string | undefined {
  return folder ? JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8')).version : undefined
}

/**
 * Returns a file of a checkout's bundle, which starts faster and needs less memory than the source. Builds only our own
 * checkout.
 */
export function builtFile(path: string, checkout = root): string {
  if (checkout === root && !isBuilt) execFileSync('npm', ['run', '--silent', 'build'], { cwd: root, stdio: 'pipe' })
  isBuilt ||= checkout === root
  return resolve(checkout, 'dist', path)
}
