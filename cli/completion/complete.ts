import type { Command } from 'commander'
import type { Peer } from '../../node/index.ts'
import { connectedPeer, type PlaceOptions } from '../open.ts'
import { write } from '../output.ts'
import { type Candidate, type Wanted, wantedAt } from './candidate.ts'

/** Short, because the user waits for the shell. The time in which this process loads its code does not count. */
const answerMs = 700
const lookMs = 50

/** Writes what may stand at the end of a command line. Never starts a peer, and leaves names out if none answers. */
export async function complete(program: Command, given: readonly string[]): Promise<void> {
  // Zsh and fish replace all of `--name=value`; bash has split it.
  const [all = '', name, value = ''] = /^(--[\w-]+)=(.*)$/s.exec(given.at(-1) ?? '') ?? []
  const words = name === undefined ? given : [...given.slice(0, -1), name, value]
  const start = all.slice(0, all.length - value.length)
  const typed = words.at(-1) === '=' ? '' : (words.at(-1) ?? '')
  const wanted = wantedAt(program, words)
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
    return peer === undefined ? [] : namesOf(peer, wanted).finally(() => peer.close())
  })
  return Promise.race([asking, late])
}

async function namesOf(peer: Peer, { names, topic }: Wanted): Promise<Candidate[]> {
  if (names === 'topics') return (await peer.topics()).map(({ name }) => ({ value: name }))
  if (names === 'queues') return (await peer.queues()).map(({ name }) => ({ value: name }))
  if (names === 'exchanges') return (await peer.exchanges()).map(({ name }) => ({ value: name }))
  if (names === 'logs') return (await peer.logs()).map(({ name }) => ({ value: name }))
  return (await peer.groups(topic)).map(({ name }) => ({ value: name }))
}

/** The place of the peer by the options of the command, the environment and the configuration file. */
async function placeIn(program: Command, words: readonly string[]): Promise<PlaceOptions> {
  const given = words.slice(0, -1).flatMap((word, at) => {
    const isPlace = /^--(data|api|config)(=|$)/.test(word)
    return !isPlace ? [] : word.includes('=') ? [word] : [word, words.slice(at + 1).find((next) => next !== '=') ?? '']
  })
  const command = program.commands.find((each) => each.name() === 'topics')
  return new Promise((resolve, reject) => {
    command?.action((options: PlaceOptions) => resolve(options))
    program.parseAsync(['topics', ...given], { from: 'user' }).catch(reject)
  })
}
