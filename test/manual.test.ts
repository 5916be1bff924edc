/** The length, the contents and the links of the manual. docs.test.ts and guides.test.ts run its examples. */
import { existsSync, globSync, readFileSync } from 'node:fs'
import { readFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import * as assert from 'uvu/assert'
import { readSavedResults } from '../sim/bench/saved-results.ts'
import { keptPath, summaryOf } from '../sim/bench/summary.ts'
import { isGenerated, pages, root, textOf } from './helper/manual.ts'
import { suite } from './helper/suite.ts'

const test = suite('manual')

test('the pages that are not generated have at most 66,000 words', () => {
  const { length } = pages.flatMap((page) => (isGenerated(page) ? [] : page.text.match(/\S+/g)))
  assert.ok(length <= 66_000, `the manual has ${length} words`)
})

test('the contents link to every page', () => {
  const contents = textOf('docs/README.md') + textOf('docs/reference/options.md').replaceAll('](', '](reference/')
  const paths = pages.map(({ path }) => path.replace('docs/', '')).filter((path) => path !== 'README.md')
  assert.equal(
    paths.filter((path) => !contents.includes(`](${path})`)),
    [],
  )
})

test('only the table of releases and formats names commits', () => {
  const naming = pages.filter(({ text }) =>
    /(?<![\w-])(?:(?=\d*[a-f])(?=[a-f]*\d)[0-9a-f]{7,8}|56184942)(?![\w-])/.test(text),
  )
  assert.equal(
    naming.map(({ path }) => path),
    ['docs/operate/upgrading.md'],
  )
})

test('each link leads to a file, and to a heading that it has', () => {
  const anchorOf = (heading: string) =>
    heading
      .toLowerCase()
      .replace(/[^\w\- ]/g, '')
      .replaceAll(' ', '-')
  const anchors = (path: string) => [...textOf(path).matchAll(/^#+ (.*)$/gm)].map((match) => anchorOf(match[1] ?? ''))
  const broken = pages.flatMap(({ path, text }) =>
    [...text.replace(/^```.*?^```/gms, '').matchAll(/\]\((?!https?:)([^)#]*)(?:#([^)]*))?\)/g)]
      .filter(([, to = '', anchor]) => {
        const target = to === '' ? path : join(dirname(path), to)
        if (!target.endsWith('.md')) return !existsSync(join(root, target))
        return textOf(target) === '' || (anchor !== undefined && !anchors(target).includes(anchor))
      })
      .map(([link]) => `${path}: ${link}`),
  )
  assert.equal(broken, [])
})

test('each section of the docs that a comment cites exists', () => {
  const cited = globSync('{node,cli,sim,test}/**/*.{ts,tsx}', { cwd: root }).flatMap((path) => {
    const text = readFileSync(join(root, path), 'utf8').replace(/\n\s*(?:\*|\/\/)?\s*/g, ' ')
    const citations = [...text.matchAll(/\b(docs\/[\w/-]+\.md)(?:, "([^"]+)")?(?: and "([^"]+)")?/g)]
    return citations.map(([, page = '', ...headings]) => ({ path, page, headings: headings.filter(Boolean) }))
  })
  assert.ok(cited.length > 20)
  const missing = cited.filter(
    ({ page, headings }) =>
      textOf(page) === '' || headings.some((heading) => !textOf(page).match(new RegExp(`^#+ ${heading}$`, 'm'))),
  )
  assert.equal(missing, [])
})

test('no page installs the unrelated npm package that is also named grapevine', async () => {
  const container = await readFile(join(root, 'cli/deploy/Containerfile'), 'utf8')
  for (const text of [...pages.map(({ text }) => text), container])
    assert.not.match(text, /npx grapevine|npm install.* grapevine( |$)/m)
})

test('the page of benchmark results shows the saved results, each with its commit', () => {
  const results = readSavedResults(keptPath, 'full')
  assert.ok(textOf('docs/reference/benchmarks.md').match(/^\|.*×\) \|$/gm).length > 20)
  for (const { commit } of results) assert.match(commit, /^[0-9a-f]+$/)
  assert.is(textOf('docs/reference/benchmarks.md'), summaryOf(results))
})

test.run()
