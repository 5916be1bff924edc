/** Appending all or nothing, and ending an open transaction, on the command line. */
import * as assert from 'uvu/assert'
import { linesOf, Neighbourhood, ok, type PeerProcess } from '../helper/process.ts'
import { suite } from '../helper/suite.ts'
import { until } from '../helper/until.ts'

const test = suite('cli transaction')

const run = (peer: PeerProcess, line: string, stdin?: string) => peer.run(line.split(' '), stdin)
const printed = async (peer: PeerProcess, line: string, stdin?: string) =>
  (await ok(run(peer, line, stdin))).stdout.toString()

test(
  'input is appended whole or not at all, and an operator aborts an open transaction through another peer',
  async (tools) => {
    const here = new Neighbourhood(tools)
    const one = await here.up('one', ['--no-discovery'])
    const join = ['--no-discovery', '--join', one.addresses[0]]
    const [two, three] = [await here.up('two', join), await here.up('three', join)]
    await until(async () => (await one.client.peers()).length === 3, 30_000, 'three members')
    await printed(one, 'log create ledger')
    assert.is(await printed(two, 'transaction list --json'), '[]\n')

    assert.is(await printed(one, 'log append ledger 1 2 --atomic --expect none --json'), '{"appended":2}\n')
    assert.match((await run(two, 'log append ledger 0 0 --atomic --expect none')).stderr, 'Nothing was appended')
    for (const option of ['--atomic', '--transaction import']) {
      const { code, stderr } = await run(two, `log append ledger --codec json ${option}`, '0\n{\n0\n')
      assert.equal([code, stderr.includes('nothing was appended')], [1, true], stderr)
    }

    const begin = async () => {
      const command = two.start('log append ledger --transaction import --timeout 10m'.split(' '))
      command.stdin.write('0\n0\n0\n')
      await until(async () => (await three.client.transactions()).length === 1, 60_000, 'an open transaction')
      return command
    }
    const stuck = await begin()
    assert.match(await printed(three, 'transaction list'), /^import +open +\d+ s +10 min +ledger\/0$/m)
    assert.match((await run(three, 'transaction abort import')).stderr, 'give --yes to abort it')
    assert.is(await printed(three, 'transaction abort import --yes --json'), '{"aborted":"import"}\n')
    stuck.stdin.end()
    assert.match((await stuck.ended).stderr, 'an operator has aborted it')
    assert.match((await run(three, 'transaction abort import')).stderr, 'there is no open transaction import')

    const stopped = await begin()
    process.kill(stopped.pid, 'SIGINT')
    assert.match((await stopped.ended).stderr, 'nothing was appended')

    await printed(three, 'log append ledger --transaction import', '3\n4\n')
    assert.equal(linesOf(await printed(one, 'log read ledger --from earliest --count 4')), ['1', '2', '3', '4'])
  },
  { deadlineMs: 300_000 },
)

test.run()
