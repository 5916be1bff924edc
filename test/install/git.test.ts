/** `npm install git+URL` in an empty folder: npm clones the project, installs what builds it, and packs it. That takes minutes, and the registry. */
import { spawnSync } from 'node:child_process'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import * as assert from 'uvu/assert'
import { takeFirstSteps } from '../helper/first-steps.ts'
import { suite } from '../helper/suite.ts'

const test = suite('install/git')
const root = join(import.meta.dirname, '../..')

test(
  'a package from git runs a peer and the first program of the README',
  async ({ dir }) => {
    const place = dir()
    const [clone, user] = [join(place, 'clone'), join(place, 'user')]
    const run = (command: string, args: string[], cwd: string) => {
      // npm 12 refuses git unless it is told to take it.
      const env = { ...process.env, npm_config_allow_git: 'root' }
      const { status, stdout, stderr } = spawnSync(command, args, { cwd, env, encoding: 'utf8' })
      assert.is(status, 0, `${command} ${args.join(' ')}\n${stdout}${stderr}`)
    }
    run('git', ['clone', '--quiet', root, clone], place)
    mkdirSync(user)
    writeFileSync(join(user, 'package.json'), '{"type":"module"}')
    run('npm', ['install', '--prefer-offline', `git+file://${clone}`], user)
    await takeFirstSteps(user)
  },
  { deadlineMs: 15 * 60_000 },
)

test.run()
