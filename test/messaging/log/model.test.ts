/** The model of the protocol, in its quickest scenarios: `node test/messaging/log/model.js` runs all. */
import { execFile } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { stripTypeScriptTypes } from 'node:module'
import { join } from 'node:path'
import { promisify } from 'node:util'
import * as assert from 'uvu/assert'
import { suite } from '../../helper/suite.ts'
import { mistakes } from './mistake-list.ts'

const test = suite('log')
const run = (...flags: string[]) =>
  promisify(execFile)(process.execPath, [join(import.meta.dirname, 'model.js'), ...flags])

test('no run of the protocol breaks a promise while voters change and disks are damaged', async () => {
  for (const scenario of ['harm', 'swap']) assert.match((await run(`--scenario=${scenario}`)).stdout, /s: ok/)
})

test('a mistake in the protocol is found', async () => {
  // It exits with 1.
  for (const mistake of ['forgotten', 'stored'])
    assert.match((await run(`--break=${mistake}`).catch((error) => error)).stdout, /committed|two leaders/)
})

test('the planted mistakes apply to the code as it is, once, and still parse', () => {
  for (const { name, file, find, replace } of mistakes) {
    const text = readFileSync(join(import.meta.dirname, '../../..', file), 'utf8')
    assert.is(text.split(find).length, 2, `${name}: adapt it to ${file}`)
    stripTypeScriptTypes(text.replace(find, () => replace))
  }
})

test.run()
