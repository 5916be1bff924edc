/** Files as people save them. */
import { generateKeyPairSync } from 'node:crypto'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import * as assert from 'uvu/assert'
import { readTextFile } from '../../cli/input/text.ts'
import { tokenKeyOf } from '../../node/gateway/token/static-key.ts'
import { refusal } from '../helper/refusal.ts'
import { suite } from '../helper/suite.ts'

const test = suite('cli')
const variantsOf = (text) =>
  [text, `\ufeff${text}`].flatMap((each) => [
    Buffer.from(each),
    Buffer.from(each, 'utf16le'),
    Buffer.from(each, 'utf16le').swap16(),
  ])

test('a file is read in UTF-8 and UTF-16, and refused in Windows-1252', async ({ dir }) => {
  const [file, text] = [join(dir(), 'schema.json'), '{"default":"Zürich"}']
  for (const bytes of variantsOf(text)) {
    writeFileSync(file, bytes)
    assert.is(await readTextFile(file), text)
  }
  writeFileSync(file, text, 'latin1')
  assert.match((await refusal(readTextFile(file))).message, 'save it as UTF-8')
})

test('a public key for tokens is never taken for a shared secret', async () => {
  const { publicKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' })
  for (const bytes of variantsOf(publicKey.export({ type: 'spki', format: 'pem' })))
    assert.ok((await tokenKeyOf(bytes)).equals(publicKey))
})

test.run()
