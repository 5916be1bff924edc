/**
 * Compares generated selectors with ActiveMQ's own selector classes, and exits with 1 if a result differs.
 *
 *   node test/differential/selector/main.ts --classpath 'FOLDER/*' [--seed 1] [--count 2000] [--record]
 *
 * The class path needs `activemq-client` 6 and its dependencies. `--record` saves ActiveMQ's results for the test.
 */
import { execFileSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { convertingPrefix } from '../../../node/base/message/selector/selector.ts'
import { casesOf, digestOf, resultsOf } from './cases.ts'

const { values } = parseArgs({
  options: {
    classpath: { type: 'string', default: '' },
    seed: { type: 'string', default: '1' },
    count: { type: 'string', default: '2000' },
    record: { type: 'boolean', default: false },
  },
})
const seed = Number(values.seed)
const all = casesOf(seed, Number(values.count))

const encoded = (value: unknown) => Buffer.from(Object.is(value, -0) ? '-0' : String(value)).toString('base64')
const lines: string[] = []
for (const set of ['typed', 'untyped'] as const) {
  for (const { fields, properties } of all[set]) {
    lines.push(`message ${encoded(set)}`)
    for (const [name, value] of Object.entries(fields))
      if (value !== undefined) lines.push(`field ${name} ${encoded(value)}`)
    for (const [name, { type, value }] of Object.entries(properties))
      lines.push(`property ${name} ${type} ${encoded(value)}`)
  }
}
for (const { selector, isUntyped } of all.cases)
  lines.push(isUntyped ? `select untyped ${encoded(convertingPrefix + selector)}` : `select typed ${encoded(selector)}`)

const flags = ['-XX:TieredStopAtLevel=1', '-XX:+UseSerialGC', '-Xmx300m', '-cp', values.classpath]
const output = execFileSync('java', [...flags, join(import.meta.dirname, 'Evaluate.java')], { input: lines.join('\n') })
const theirs = output.toString().trim().split('\n')
const ours = resultsOf(all)
const differing = all.cases.flatMap(({ selector }, at) =>
  theirs[at] === ours[at] ? [] : [`${JSON.stringify(selector)}: ActiveMQ ${theirs[at]}, Grapevine ${ours[at]}`],
)
for (const line of differing.sort((a, b) => a.length - b.length).slice(0, 20)) console.log(line)
const count = (results: string[]) => theirs.filter((each) => results.includes(each)).length
console.log(`${ours.length - differing.length} of ${ours.length} selectors agree`)
console.log(`${count(['invalid'])} are invalid, and ${count(['0', 'ffffffff'])} select all messages or none`)
if (values.record) {
  const recorded = { seed, digest: digestOf(all), results: theirs.join(' ') }
  writeFileSync(join(import.meta.dirname, 'recorded.json'), `${JSON.stringify(recorded, undefined, 2)}\n`)
}
process.exitCode = differing.length === 0 ? 0 : 1
