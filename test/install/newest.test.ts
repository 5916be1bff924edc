/**
 * What those get who install or build the package when its dependencies have moved on: without our lock file, npm takes
 * the newest versions that the ranges allow. Those of libp2p are exact, because its internals are changed (node/network/host).
 */
import { spawnSync } from 'node:child_process'
import { globSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import * as assert from 'uvu/assert'
import { suite } from '../helper/suite.ts'

const test = suite('install/newest')
const root = join(import.meta.dirname, '../..')
const rooms = ['test/network/host', 'test/network/sync']

test(
  'host and sync work with the newest versions that users may get',
  ({ dir }) => {
    const copy = join(dir(), 'copy')
    const run = (command: string, args: string[], cwd = copy) => {
      const { status, stdout, stderr } = spawnSync(command, args, { cwd, encoding: 'utf8' })
      assert.is(status, 0, `${command} ${args.join(' ')}\n${stdout}${stderr}`)
    }
    run('git', ['clone', '--quiet', root, copy], root)
    rmSync(join(copy, 'package-lock.json'))
    const manifestPath = join(copy, 'package.json')
    const { devDependencies, ...manifest } = JSON.parse(readFileSync(manifestPath, 'utf8'))
    // What is bundled into the package, and what these rooms are tested with; the rest would take minutes.
    const exclude = ['sim/{bench,real/hosts}/**', 'cli/build/**', '{node/gateway,sim/report}/page/**']
    const code = globSync('{node,cli,sim}/**/*.ts', { cwd: copy, exclude })
      .map((path) => readFileSync(join(copy, path), 'utf8'))
      .join('')
    const isNeeded = (name: string) =>
      /^(uvu|fast-check|rolldown|@libp2p\/.*)$/.test(name) || new RegExp(` from '${name}['/]`).test(code)
    const needed = Object.entries(devDependencies).filter(([name]) => isNeeded(name))
    writeFileSync(manifestPath, JSON.stringify({ ...manifest, devDependencies: Object.fromEntries(needed) }))
    run('npm', ['install', '--no-package-lock'])
    run(process.execPath, ['test/run.ts', ...rooms])
  },
  { deadlineMs: 15 * 60_000 },
)

test.run()
