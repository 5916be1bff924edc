/** Text as people and their programs save it: the same text gives the same records. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import * as fc from 'fast-check'
import * as assert from 'uvu/assert'
import { recordsOf } from '../../cli/input/record.ts'
import { codecOf } from '../../cli/input/source.ts'
import { type ValuesRule, valuesIn } from '../../cli/input/values.ts'
import { chunksOf } from '../helper/bytes.ts'
import { linesOf, Neighbourhood, ok } from '../helper/process.ts'
import { refusal } from '../helper/refusal.ts'
import { suite } from '../helper/suite.ts'

const test = suite('cli')

async function* recordsIn(chunks: AsyncIterable<Buffer>, rule: Partial<ValuesRule> = {}): AsyncGenerator<string> {
  const read = () => valuesIn(chunks, { codec: undefined, bytesMax: 1_000, ...rule })
  const unchecked = { codec: undefined, key: undefined, keyField: undefined }
  for await (const { value } of recordsOf(read, unchecked, { onInvalid: () => undefined }))
    yield Buffer.from(value).toString()
}

async function read(input: string | Buffer, rule?: Partial<ValuesRule>, size = 1 << 20): Promise<string[]> {
  const found: string[] = []
  for await (const record of recordsIn(chunksOf(Buffer.from(input), size), rule)) found.push(record)
  return found
}

const big = (text: string) => Buffer.from(text, 'utf16le').swap16()
/** How programs save a text. */
const saved: Record<string, (text: string) => Buffer> = {
  plain: (text) => Buffer.from(text),
  marked: (text) => Buffer.from(`\ufeff${text}`),
  'UTF-16 LE': (text) => Buffer.from(`\ufeff${text}`, 'utf16le'),
  'UTF-16 BE': (text) => big(`\ufeff${text}`),
}

test('lines are the same in every encoding, with every line end, however the bytes come in pieces', async () => {
  const line = fc.string({ unit: 'grapheme', maxLength: 8 }).map((text) => `x${text.replace(/[\r\n\ufeff]/g, ' ')}`)
  const lines = fc.array(fc.oneof(line, fc.constant('')), { minLength: 1, maxLength: 8 })
  const way = fc.record({
    save: fc.constantFrom(...Object.values(saved)),
    end: fc.constantFrom('\n', '\r\n', '\r'),
    isEnded: fc.boolean(),
    size: fc.integer({ min: 1, max: 9 }),
  })
  await fc.assert(
    fc.asyncProperty(lines, way, async (lines, { save, end, isEnded, size }) => {
      const all = ['first', ...lines, 'last']
      assert.equal(await read(save(all.join(end) + (isEnded ? end : '')), {}, size), all)
    }),
    { numRuns: 300 },
  )
})

test('UTF-16 without a mark is refused by name', async () => {
  for (const save of [(text: string) => Buffer.from(text, 'utf16le'), big])
    for (const size of [1, 2, 3, 100])
      assert.match(
        (await refusal(read(save('ab\r\nбв\r\n'), {}, size))).message,
        'UTF-16 or UTF-32 without a byte order mark',
      )
  assert.equal(await read(Buffer.from('a\0b')), ['a\0b'])
  const cut = await refusal(read(Buffer.from('\ufeffab', 'utf16le').subarray(0, 5)))
  assert.match(cut.message, 'UTF-16LE')
  assert.match(cut.message, '--codec bytes')
})

test('a file with nothing but a mark is empty, and joined files have marks in the middle', async () => {
  for (const save of Object.values(saved)) assert.equal(await read(save('')), [])
  assert.equal(await read('\ufeffa\n\ufeffb\n'), ['a', 'b'])
})

test('bytes stay as they are where that is asked for', async () => {
  for (const size of [1, 2, 100])
    assert.equal(await read('\ufeffa\r\n\n[\n\rb', { codec: 'bytes' }, size), ['\ufeffa\r', '', '[', '\rb'])
})

test('a line is there as soon as it has ended, and what may follow its end is no line of its own', async () => {
  const pipe = new TransformStream<Buffer, Buffer>()
  const writer = pipe.writable.getWriter()
  const records = recordsIn(pipe.readable as unknown as AsyncIterable<Buffer>)
  for (const [sent, line] of [
    ['a\r', 'a'],
    ['\nb\n', 'b'],
    ['\n', ''],
    ['c\r\n', 'c'],
    ['{"d":1}\r', '{"d":1}'],
  ] as const) {
    void writer.write(Buffer.from(sent))
    assert.is((await records.next()).value, line)
  }
  void writer.write(Buffer.from('\n'))
  void writer.close()
  assert.ok((await records.next()).done)
})

test('empty lines between and behind lines of JSON are no records', async () => {
  for (const rule of [{}, { codec: 'json' }] as const)
    assert.equal(await read('{"a":1}\r\n\r\n{"a":2}\n  \n\n', rule), ['{"a":1}', '{"a":2}'])
  assert.equal(await read('a\n\nb\n\n'), ['a', '', 'b', ''])
})

test('what its name calls JSON is checked, unless another codec is asked for', () => {
  for (const file of ['a.json', 'a.JSONL', 'a.ndjson']) {
    assert.is(codecOf({ file }), 'json')
    assert.is(codecOf({ file, codec: 'text' }), 'text')
  }
  assert.is(codecOf({ file: 'urls.txt' }), undefined)
  assert.is(codecOf({ keyField: 'id' }), 'json')
})

const data = [{ id: 1, text: 'a, "b" ]} \\ \n' }, { id: 2, list: [[], {}, [1, 2]] }, 'c d', 4.5, null, []]
const elements = data.map((value) => JSON.stringify(value))

test('of an array in a .json file the elements are the records, however it is laid out and saved', async () => {
  const layouts = [JSON.stringify(data), JSON.stringify(data, null, 2), `[\n${elements.join(',\n')}\n]\n\n`]
  for (const layout of [...layouts, layouts[1]?.replaceAll('\n', '\r\n') ?? ''])
    for (const save of Object.values(saved))
      for (const size of [1, 7, 1_000]) {
        assert.equal(await read(save(layout), { file: 'export.JSON' }, size), elements)
        // What goes over several lines cannot be lines.
        if (/[\r\n]./.test(layout)) assert.equal(await read(save(layout), {}, size), elements)
      }
  assert.equal(await read('[]', { file: 'a.json' }), [])
  assert.equal(await read('[12345678901234567890]', { file: 'a.json' }), ['12345678901234567890'])
  const long = `[${'"0123456789",'.repeat(1_000)}1]`
  assert.is((await read(long, { file: 'a.json' }, 100)).length, 1_001)
})

test('lines that are JSON stay lines, also arrays, whatever the file is called', async () => {
  for (const file of ['a.json', 'a.jsonl', undefined]) {
    const rule = file === undefined ? {} : { file }
    assert.equal(await read('[1,2]\n[3,4]\n', rule), ['[1,2]', '[3,4]'])
    assert.equal(await read('{"a": 1}\n{"a": 2}', rule), ['{"a": 1}', '{"a": 2}'])
  }
  assert.equal(await read('[1,2]\n'), ['[1,2]'])
  assert.equal(await read('[info] started\n{ and so on\n'), ['[info] started', '{ and so on'])
})

test('a value over several lines is one record, and so is each that follows', async () => {
  const two = '{\n  "a": 1\n}\n{\n  "a": [\n 2 ]\n}\n'
  for (const size of [1, 100]) assert.equal(await read(two, {}, size), ['{"a":1}', '{"a":[2]}'])
})

test('what is wrong in JSON over several lines is told with its number', async () => {
  const wrong: [text: string | Buffer, says: RegExp][] = [
    ['[\n1,\n2', /value 2 .*ends in the middle/],
    ['[\r\n1,\r\n2,\r\n,3]', /value 3 .*line 4.*nothing before its comma/],
    ['[\n1,\n{"a":",}",\n},\n2]', /value 2 .*line 4.*comma before a closing bracket/],
    ['[\n1\n]\n[2]', /value 2 .*after the end/],
    ['[\n1\n]\n2', /value 2 .*after the end/],
    ['[\n1,\n{a:2}]', /value 2 /],
    [Buffer.from('[\n"caf\xe9"\n]', 'latin1'), /value 1 .*not UTF-8/],
    [`[\n1,"${'x'.repeat(2_000)}"]`, /value 2 is longer/],
  ]
  for (const [text, says] of wrong) assert.match((await refusal(read(text, {}, 100))).message, says)
})

test(
  'a file of Windows and an export give workers and readers what is in them',
  async (tools) => {
    const here = new Neighbourhood(tools)
    const peer = await here.up('only', ['--no-discovery'])
    const file = (name: string, content: string | Buffer) => {
      writeFileSync(join(here.root, name), content)
      return ['--file', join(here.root, name)]
    }
    await ok(peer.run(['queue', 'send', 'jobs', ...file('jobs.jsonl', '\ufeff{"id":1}\r\n{"id":2}\r\n\r\n')]))
    await ok(peer.run(['queue', 'send', 'jobs', ...file('jobs.json', JSON.stringify([{ id: 3 }, { id: 4 }], null, 2))]))
    const received = await ok(peer.run(['queue', 'receive', 'jobs', '--max', '9', '--wait', '20s', '--ack']))
    assert.equal(linesOf(received.stdout).sort(), ['{"id":1}', '{"id":2}', '{"id":3}', '{"id":4}'])

    const cut = await peer.run(['queue', 'send', 'jobs', ...file('cut.json', '[\n{"id":5},\n{"id":')])
    assert.is(cut.code, 1)
    assert.match(cut.stderr, /nothing was sent: value 2 of the JSON.*ends in the middle/)
    const piped = await peer.run(['queue', 'send', 'jobs'], '[\n{"id":5},\n{"id":')
    assert.is(piped.code, 1)
    assert.match(piped.stderr, /sent 1, confirmed 1\n.*value 2 of the JSON.*ends in the middle/)

    await ok(peer.run(['pub', 'names', ...file('names.txt', Buffer.from('\ufeffJosé\r\nZoë', 'utf16le'))]))
    await ok(peer.run(['pub', 'names', '\ufeffAda\r']))
    const list = await ok(peer.run(['pub', 'lists'], '[{"id":1},{"id":2}]\n'))
    assert.match(list.stderr, /one record: .*--file/)
    const pages = await peer.run(['pub', 'names', '--codec', 'text'], Buffer.from('Bob\nJos\xe9\n', 'latin1'))
    assert.is(pages.code, 1)
    assert.match(pages.stderr, /line 2 .*not UTF-8/)
    const names = await ok(peer.run(['sub', 'names', '--from', 'earliest', '--count', '4']))
    assert.equal(linesOf(names.stdout), ['José', 'Zoë', 'Ada', 'Bob'])
  },
  { deadlineMs: 120_000 },
)

test.run()
