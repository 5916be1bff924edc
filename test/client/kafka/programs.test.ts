/** Programs in Python and Go, and the command kcat, use three peers. */
import * as assert from 'uvu/assert'
import { isRun, type Suite, suite } from '../../helper/suite.ts'
import { clusterOf } from './cluster.ts'
import { type Command, place, run, works } from './program.ts'

const test = suite('client')
const limits = { deadlineMs: 180_000 }

interface Program {
  name: string
  part?: Suite
  /** Succeeds if the program can run here. */
  needs: Command
  missing: string
  commandFor(bootstrap: string): Command
}

const programs: Program[] = [
  ...['classic', 'consumer'].map(
    (protocol): Program => ({
      name: `confluent-kafka for Python, with the ${protocol} group protocol,`,
      needs: ['python3', '-c', 'import confluent_kafka'],
      missing: 'python3 with confluent-kafka is not here',
      commandFor: (bootstrap) => ['python3', place('flow.py'), bootstrap, protocol],
    }),
  ),
  {
    name: 'franz-go',
    // Compiling the client takes much longer than the test.
    part: test.release,
    needs: ['go', 'mod', 'download', '-C', place('go')],
    missing: 'Go is not here, or cannot fetch the client',
    commandFor: (bootstrap) => ['go', 'run', '-C', place('go'), '.', bootstrap],
  },
]

for (const { name, part = test, needs, missing, commandFor } of programs) {
  const story = `${name} produces with each compression, consumes in a group and commits transactions`
  if (isRun(part) && !(await works(needs))) part.skip(story, missing)
  else
    part(
      story,
      async (tools) => {
        assert.equal(await run(tools, commandFor((await clusterOf(tools)).bootstrap)), [
          'produced: 120',
          'consumed: 120',
          'committed: 120',
          'read committed: first last',
          'committed in transactions: 1',
        ])
      },
      limits,
    )
}

const waits = 'confluent-kafka for Python waits for the offset in an open transaction, even if its assignment changes'
if (!(await works(['python3', '-c', 'import confluent_kafka']))) test.skip(waits, 'confluent-kafka is not here')
else
  test(
    waits,
    async (tools) => {
      const { bootstrap } = await clusterOf(tools)
      assert.equal(await run(tools, ['python3', place('unstable.py'), bootstrap]), ['starts at: 7'])
    },
    limits,
  )

const story = 'kcat produces with each compression and in a transaction, and resumes in a group'
if (!(await works(['kcat', '-V']))) test.skip(story, 'kcat is not here')
else
  test(
    story,
    async (tools) => {
      const { bootstrap } = await clusterOf(tools)
      const kcat = (args: string, input?: string) => run(tools, ['kcat', '-b', bootstrap, ...args.split(' ')], input)
      const codecs = ['gzip', 'snappy', 'lz4', 'zstd']
      // librdkafka compresses a batch only if that makes the batch smaller.
      const values = codecs.map((codec) => codec.repeat(50))
      for (const [at, codec] of codecs.entries())
        await kcat(`-P -t orders -z ${codec} -X enable.idempotence=true`, `${values[at]}\n`)
      const consume = '-G billing -X auto.offset.reset=earliest -e orders'
      assert.equal(await kcat(consume), values)
      await kcat('-P -t orders -K : -H from=shop -X transactional.id=shop', 'key:last\n')
      assert.equal(await kcat(`-f %o,%k,%h,%s\\n ${consume}`), ['4,key,from=shop,last'])
      assert.equal(await kcat('-Q -t orders:0:1'), ['orders [0] offset 0'])
      assert.match((await kcat('-L')).join('\n'), /3 brokers:.*topic "orders" with 1 partitions/s)
    },
    limits,
  )

test.run()
