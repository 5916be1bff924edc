/** Platforms for which libsodium's addon has no build, such as Alpine. */
import { spawnSync } from 'node:child_process'
import * as assert from 'uvu/assert'
import { suite } from '../../helper/suite.ts'

const test = suite('wire/sodium')

const withoutAddon = `import { registerHooks } from 'node:module'
registerHooks({
  resolve(name, context, next) {
    if (name === 'sodium-native') throw new Error('no build for this platform')
    return next(name, context)
  },
})`

test('keys, digests and connections are the same without the addon', () => {
  const files = ['test/base/wire/key.test.ts', 'test/network/host/cipher.test.ts', 'test/network/host/noise.test.ts']
  const flag = `--import=data:text/javascript,${encodeURIComponent(withoutAddon)}`
  const env = { ...process.env, NODE_OPTIONS: `${process.env.NODE_OPTIONS ?? ''} ${flag}` }
  const { status, stdout } = spawnSync(process.execPath, ['test/run.ts', ...files], { env, encoding: 'utf8' })
  assert.is(status, 0, stdout)
})

test.run()
