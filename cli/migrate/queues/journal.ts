/**
 * Records the messages of one queue that the destination has confirmed, because the source no longer has them. Each
 * line is `consumed`, or a digest of the body, `kept` or `expires`, and an optional id. A line that a kill has cut
 * short is ignored. Losing lines makes `--verify` compare less or a stream repeat messages, but loses none.
 */
import { hash } from 'node:crypto'
import { appendFileSync, createReadStream, existsSync, mkdirSync, rmSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { createInterface } from 'node:readline'
import type { Taken } from './system.ts'

export interface Moved {
  /** The number of messages for each digest, of those that the destination must still have. */
  readonly expected: ReadonlyMap<string, number>
  /** The number of messages that may have been consumed, or may have expired. */
  readonly excused: number
  readonly lastId: string | undefined
}

const consumed = 'consumed'
const entry = /^(?<digest>\S+) (?<life>kept|expires) (?<id>\S*);$/

export const digestOf = (body: Uint8Array): string => hash('sha256', body, 'base64').slice(0, 16)

export const sumOf = (counts: Iterable<number>): number => Iterator.from(counts).reduce((sum, each) => sum + each, 0)

export class Journal {
  readonly #path: string
  #endsConsumed = false

  constructor(folder: string, queue: string) {
    this.#path = join(folder, `${hash('sha256', queue).slice(0, 32)}.txt`)
  }

  add(messages: readonly Taken[]): void {
    if (messages.length === 0) return
    const lines = messages.map(({ value, mayExpire, id = '' }) => {
      return `${digestOf(value)} ${mayExpire ? 'expires' : 'kept'} ${id};`
    })
    this.#append(lines.join('\n'))
    this.#endsConsumed = false
  }

  /** Notes that consumers may have taken all messages so far. */
  markConsumed(): void {
    if (!this.#endsConsumed && existsSync(this.#path)) this.#append(consumed)
    this.#endsConsumed = true
  }

  clear(): void {
    rmSync(this.#path, { force: true })
  }

  async read(): Promise<Moved> {
    const expected = new Map<string, number>()
    const ids = new Set<string>()
    let excused = 0
    let lastId: string | undefined
    for await (const line of existsSync(this.#path) ? createInterface(createReadStream(this.#path)) : []) {
      if (line === consumed) {
        excused += sumOf(expected.values())
        expected.clear()
      }
      const { digest, life, id } = entry.exec(line)?.groups ?? {}
      if (digest === undefined || (id && ids.has(id))) continue
      if (id) ids.add(id)
      lastId = id || undefined
      if (life === 'expires') excused++
      else expected.set(digest, (expected.get(digest) ?? 0) + 1)
    }
    return { expected, excused, lastId }
  }

  #append(text: string): void {
    mkdirSync(dirname(this.#path), { recursive: true, mode: 0o700 })
    appendFileSync(this.#path, `\n${text}`)
  }
}
