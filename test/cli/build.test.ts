import { execFile } from 'node:child_process'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { join } from 'node:path'
import { promisify } from 'node:util'
import * as assert from 'uvu/assert'
import { bundle, root } from '../../cli/build/bundle.ts'
import { billOfMaterials, licencesOf } from '../../cli/build/licences.ts'
import { suite } from '../helper/suite.ts'

const test = suite('build')
const library = { name: 'leaf', version: '1.0.0', license: 'MIT' }

test('a library without a licence text fails the build, unless we supply the text', ({ dir }) => {
  const folder = dir()
  writeFileSync(join(folder, 'LICENSE'), 'See the website.')
  assert.throws(() => licencesOf([{ ...library, folder }]), /leaf has no licence text/)
  assert.match(licencesOf([{ ...library, folder, license: 'Apache-2.0 OR MIT' }]), 'TERMS AND CONDITIONS')
})

test('the audit fails only if a bundled library has an advisory', async ({ dir, use }) => {
  const advisories = {}
  const registry = createServer((request, response) => {
    const leaf = { name: 'leaf', versions: { '1.0.0': library } }
    response.end(JSON.stringify(request.method === 'POST' ? advisories : leaf))
  })
  await once(use(registry).listen(0, '127.0.0.1'), 'listening')
  const bill = join(dir(), 'bill.json')
  writeFileSync(bill, JSON.stringify(billOfMaterials([library])))
  const env = {
    PATH: process.env.PATH,
    HOME: dir(),
    npm_config_registry: `http://127.0.0.1:${registry.address().port}`,
  }
  const audit = () =>
    promisify(execFile)(process.execPath, [join(import.meta.dirname, '../../cli/build/audit.ts'), bill], { env })
  assert.match((await audit()).stdout, 'None of the 1 bundled')
  advisories.leaf = [{ id: 1, title: 'A planted advisory', severity: 'high', vulnerable_versions: '<2' }]
  const { code, stdout } = await audit().catch((error) => error)
  assert.is(code, 1, stdout)
  assert.match(stdout, 'A planted advisory')
})

test("the bundle has @libp2p/noise without that library's WebAssembly ciphers", async ({ dir }) => {
  // The whole package would take seconds.
  const onlyNoise = { name: 'only-noise', options: (given) => ({ ...given, input: 'node/network/host/noise.ts' }) }
  const files = await bundle({ folder: dir(), home: root, extension: '.ts' }, { plugins: [onlyNoise] })
  const code = files.map((file) => file.code).join('')
  assert.ok(code.includes('Noise_XX_25519'))
  assert.not(code.includes('WebAssembly.Module'))
})

test.run()
