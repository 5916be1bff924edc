/** Programs, command lines and requests that were written against the releases get the same answers from this version. */
import { join } from 'node:path'
import * as assert from 'uvu/assert'
import { main } from '../helper/process.ts'
import { suite } from '../helper/suite.ts'
import { folderOf, releasedCheckout, releasesFor } from './checkout.ts'
import { expected, printedBy, printedByCommands } from './printed.ts'

const test = suite('released program')
const current = join(import.meta.dirname, '../..')
const patient = { deadlineMs: 180_000 }

for (const [part, release] of releasesFor(test)) {
  const place = folderOf(release)
  const testProgram = (name: string, peer: string, client: string) =>
    part(
      name,
      async ({ dir }) => {
        const args = [join(import.meta.dirname, place, 'program.ts'), peer, client]
        assert.equal(await printedBy(dir(), process.execPath, args), expected(join(place, 'program.txt')))
      },
      patient,
    )
  testProgram(`a program for ${release} runs on this version`, current, current)

  part(
    `command lines and requests for ${release}`,
    async ({ dir }) => {
      const printed = await printedByCommands(dir(), main, join(import.meta.dirname, place, 'commands.sh'))
      assert.equal(printed, expected(join(place, 'commands.txt')))
    },
    patient,
  )

  const checkout = releasedCheckout(release)
  const [oldClient, oldPeer] = [`a client of ${release} uses a new peer`, `a new client uses a peer of ${release}`]
  if ('missing' in checkout) for (const name of [oldClient, oldPeer]) part.skip(name, checkout.missing)
  else {
    testProgram(oldClient, current, checkout.path)
    testProgram(oldPeer, checkout.path, current)
  }
}

test.run()
