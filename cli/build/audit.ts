/** `npm run audit [FILE]`: checks the libraries in the bill of materials against the registry's advisories. */
import { spawnSync } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'

const [bill = 'dist/sbom.cdx.json'] = process.argv.slice(2)
const components: { name: string; version: string }[] = JSON.parse(readFileSync(bill, 'utf8')).components

// npm audits a lock file, so it gets one with only these libraries. Aliases allow for two versions of a library.
const dependencies = Object.fromEntries(components.map(({ name, version }, at) => [`l${at}`, `npm:${name}@${version}`]))
const packages = Object.fromEntries(
  components.map(({ name, version }, at) => [`node_modules/l${at}`, { name, version }]),
)
const cwd = mkdtempSync(join(tmpdir(), 'grapevine-audit-'))
writeFileSync(join(cwd, 'package.json'), JSON.stringify({ dependencies }))
writeFileSync(
  join(cwd, 'package-lock.json'),
  JSON.stringify({ lockfileVersion: 3, packages: { '': { dependencies }, ...packages } }),
)
const { status, stdout, stderr } = spawnSync('npm', ['audit', '--json'], { cwd, encoding: 'utf8' })
rmSync(cwd, { recursive: true })

const { vulnerabilities, message = stderr } = JSON.parse(stdout)
if (vulnerabilities === undefined) console.log(`skipped  the audit of the bundled libraries (${message})`)
else if (status === 0) console.log(`None of the ${components.length} bundled libraries has a known vulnerability.`)
else {
  console.log(JSON.stringify(vulnerabilities, undefined, 2))
  process.exitCode = 1
}
