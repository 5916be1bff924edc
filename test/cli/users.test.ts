/** `grapevine users`, with a running peer. */
import * as assert from 'uvu/assert'
import { Neighbourhood, ok } from '../helper/process.ts'
import { suite } from '../helper/suite.ts'

const test = suite('cli')

test(
  'users are added with a password from stdin, get rights, and are removed',
  async (tools) => {
    const peer = await new Neighbourhood(tools).up('only', ['--no-discovery'])
    const users = (args: string, input = '') => peer.run(['users', ...args.split(' ')], input)
    const json = async (args: string, input?: string) =>
      JSON.parse((await ok(users(`${args} --json`, input))).stdout.toString())
    const empty = await users('add ann')
    assert.equal([empty.code, empty.stderr.includes('there is no password')], [2, true])
    assert.is((await json('add ann --sqs', 'wonderland\r\n')).sqs, true)
    assert.is((await json('password ann', 'looking glass\n')).sqs, true)
    assert.is((await json('password ann --no-sqs', 'looking glass\n')).sqs, false)
    await ok(users('set-rights ann --namespace shop --read ^jobs$'))
    assert.match((await ok(users('list'))).stdout.toString(), /^ann +password +shop +- +- +\^jobs\$$/m)
    assert.equal((await json('clear-rights ann --namespace shop')).rights, [])
    assert.equal(await json('remove ann'), { removed: 'ann' })
  },
  { deadlineMs: 240_000 },
)

test.run()
