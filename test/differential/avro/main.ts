/**
 * Compares our verdicts on generated pairs of Avro schemas with those of Apache Avro, and exits with 1 if one differs.
 *
 *   node test/differential/avro/main.ts --classpath 'FOLDER/*' [--seed 1] [--count 2000] [--record]
 *
 * The class path needs `avro` 1.11 and its dependencies. `--record` saves Avro's verdicts for the test.
 */
import { execFileSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { digestOf, pairsOf, verdictsOf } from './pairs.ts'

const { values } = parseArgs({
  options: {
    classpath: { type: 'string', default: '' },
    seed: { type: 'string', default: '1' },
    count: { type: 'string', default: '2000' },
    record: { type: 'boolean', default: false },
  },
})
const seed = Number(values.seed)
const pairs = pairsOf(seed, Number(values.count))

const flags = ['-XX:TieredStopAtLevel=1', '-XX:+UseSerialGC', '-Xmx300m', '-cp', values.classpath]
const input = pairs.map((pair) => pair.join('\t')).join('\n')
const output = execFileSync('java', [...flags, join(import.meta.dirname, 'Compare.java')], { input })
const theirs = output.toString().trim().split('\n')
const ours = pairs.map(verdictsOf)
for (const [place, checker] of ['SchemaCompatibility', 'SchemaValidator'].entries()) {
  const differing = pairs.flatMap(([reader, writer], at) =>
    theirs[at]?.[place] === ours[at]?.[place] ? [] : [`Avro ${theirs[at]?.[place]}: ${reader}\n  reads ${writer}`],
  )
  for (const line of differing.sort((a, b) => a.length - b.length).slice(0, 8)) console.log(line)
  const compatible = theirs.filter((each) => each[place] === 'y').length
  console.log(`${checker}: ${pairs.length - differing.length} of ${pairs.length} agree, ${compatible} are compatible`)
  if (differing.length > 0) process.exitCode = 1
}
if (values.record) {
  const recorded = { seed, digest: digestOf(pairs), verdicts: theirs.join(' ') }
  writeFileSync(join(import.meta.dirname, 'recorded.json'), `${JSON.stringify(recorded, undefined, 2)}\n`)
}
