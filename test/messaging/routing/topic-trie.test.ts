import fc from 'fast-check'
import * as assert from 'uvu/assert'
import { TopicTrie } from '../../../node/messaging/routing/topic-trie.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('topic trie')

/** The rule as RabbitMQ documents it, one word after the other. */
function matches(pattern: string[], route: string[]): boolean {
  const [word, ...others] = pattern
  if (word === undefined) return route.length === 0
  if (word === '#') return matches(others, route) || (route.length > 0 && matches(pattern, route.slice(1)))
  return route.length > 0 && (word === '*' || word === route[0]) && matches(others, route.slice(1))
}

const wordsOf = (text: string) => (text === '' ? [] : text.split('.'))
const found = (trie: TopicTrie<string>, route: string) => {
  const all = new Set<string>()
  trie.match(route, all)
  return [...all].sort()
}

test('finds the patterns that the simple rule finds, also after some were removed', () => {
  const word = (...more: string[]) => fc.constantFrom('a', 'b', '', ...more)
  const text = (words: fc.Arbitrary<string>) => fc.array(words, { maxLength: 6 }).map((all) => all.join('.'))
  const patterns = fc.uniqueArray(text(word('*', '#')), { maxLength: 20 })
  fc.assert(
    fc.property(patterns, fc.array(text(word()), { maxLength: 10 }), fc.nat(10), (all, routes, removed) => {
      const trie = new TopicTrie<string>()
      for (const pattern of all) trie.add(pattern, pattern)
      for (const pattern of all.slice(0, removed)) trie.remove(pattern, pattern)
      const left = all.slice(removed)
      for (const route of routes) {
        const wanted = left.filter((pattern) => matches(wordsOf(pattern), wordsOf(route)))
        assert.equal(found(trie, route), wanted.sort(), route)
      }
    }),
    { seed: 1, numRuns: 2_000 },
  )
})

test('matches the examples of RabbitMQ', () => {
  const trie = new TopicTrie<string>()
  for (const pattern of ['*.orange.*', '*.*.rabbit', 'lazy.#', 'audit.events.#', '#']) trie.add(pattern, pattern)
  const matching = (route: string) => found(trie, route).filter((pattern) => pattern !== '#')
  assert.equal(matching('quick.orange.rabbit'), ['*.*.rabbit', '*.orange.*'])
  assert.equal(matching('lazy.pink.rabbit'), ['*.*.rabbit', 'lazy.#'])
  assert.equal(matching('quick.orange.new.rabbit'), [])
  assert.equal(matching('audit.events'), ['audit.events.#'], '# also stands for no word')
  assert.equal(found(trie, ''), ['#'])
})

test('many wildcards in a long route take no time', () => {
  const trie = new TopicTrie<string>()
  const pattern = Array.from({ length: 60 }, () => '#.a').join('.')
  trie.add(pattern, pattern)
  assert.equal(found(trie, Array.from({ length: 120 }, () => 'a').join('.')), [pattern])
  assert.equal(found(trie, `${Array.from({ length: 120 }, () => 'a').join('.')}.b`), [])
})

test.run()
