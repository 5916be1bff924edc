import { performance } from 'node:perf_hooks'
import type { Command } from 'commander'
import type { Peer } from '../../node/index.ts'
import { connectedPeer, inside, type PlaceOptions } from '../connect/open.ts'
import { logGroupNames } from '../group/find.ts'
import { write } from '../output.ts'
import { type Candidate, type Wanted, wantedAt } from './candidate.ts'

/** How long to wait for the peer. It is short because the user is waiting. Time spent loading code does not count. */
const answerMs = 700
const lookMs = 50

/** Prints the completions for a command line. Never starts a peer, and omits names if no running peer answers. */
export async function complete(program: Command, given: readonly string[]): Promise<void> {
  // Zsh and fish pass `--name=value` as one word and replace all of it. Bash splits it into three words.
  const [all = '', name, value = ''] = /^(--[\w-]+)=(.*)$/s.exec(given.at(-1) ?? '') ?? []
  const words = name === undefined ? given : [...given.slice(0, -1), name, value]
  const start = all.slice(0, all.length - value.length)
  const typed = words.at(-1) === '=' ? '' : (words.at(-1) ?? '')
  const wanted = wantedAt(program, words)
  // An error message would garble the line that the user is typing.
  const names = wanted.names === undefined ? [] : await namesIn(program, wanted, words).catch(() => [])
  const found = [...wanted.candidates, ...names].filter((each) => each.value.startsWith(typed))
  const lines = wanted.paths === undefined ? found.map((each) => start + lineOf(each)) : [`:${wanted.paths}`]
  await write(lines.map((line) => `${line}\n`).join(''))
}

function lineOf({ value, about }: Candidate): string {
  return about === undefined ? value : `${value}\t${about.split(/[.:;(]/, 1)[0]?.trim()}`
}

async function namesIn(program: Command, wanted: Wanted, words: readonly string[]): Promise<Candidate[]> {
  const late = new Promise<never>((_, reject) => {
    const began = performance.eventLoopUtilization()
    const look = () => {
      if (performance.eventLoopUtilization(began).idle > answerMs) reject(new Error('no answer in time'))
    }
    setInterval(look, lookMs).unref()
  })
  const asking = placeIn(program, words).then(async (place) => {
    const peer = await connectedPeer(place)
    if (peer === undefined) return []
    const names = await namesOf(peer, wanted, place.namespace).finally(() => peer.close())
    return [...new Set(names)].map((value) => ({ value }))
  })
  return Promise.race([asking, late])
}

async function namesOf(peer: Peer, { names, topic }: Wanted, namespace: string | undefined): Promise<string[]> {
  const scope = namespace === undefined ? peer : inside(peer, peer.namespace(namespace))
  const named = async (list: Promise<{ name: string }[]>) => (await list).map(({ name }) => name)
  if (names === 'peers') return (await peer.peers()).map(({ id, name }) => name ?? id)
  if (names === 'users' || names === 'namespaces') return named(peer[names].list())
  if (names === 'sources') return [...(await named(scope.topics())), ...(await named(scope.logs()))]
  if (names !== 'groups') return names === undefined ? [] : named(scope[names]())
  return [...(await named(scope.groups(topic))), ...(topic === undefined ? [] : await logGroupNames(scope, topic))]
}

/** Resolves the peer and namespace from the command line, the environment and the configuration file. */
async function placeIn(program: Command, words: readonly string[]): Promise<PlaceOptions> {
  const given = words.slice(0, -1).flatMap((word, at, before) => {
    if (!/^--(data|api|config|namespace)(=|$)/.test(word)) return []
    if (word.includes('=')) return [word]
    // The value is missing while it is the word being typed.
    const value = before.slice(at + 1).find((next) => next !== '=')
    return value === undefined ? [] : [word, value]
  })
  const noun = program.commands.find((each) => each.name() === 'topic')
  return new Promise((resolve, reject) => {
    noun?.commands.find((each) => each.name() === 'list')?.action((options: PlaceOptions) => resolve(options))
    program.parseAsync(['topic', 'list', ...given], { from: 'user' }).catch(reject)
  })
}
