/** Output to stdout and stderr. Control characters are escaped on a terminal, because other peers choose the text. */
import { fchmodSync, fstatSync } from 'node:fs'
import { styleText } from 'node:util'

export { commandText, shellWord } from '../node/base/wire/shell.ts'

export function paint(format: Parameters<typeof styleText>[0], text: string): string {
  return styleText(format, text, { stream: process.stderr })
}

let isQuiet = false

/** Implements `--quiet`: `note` prints nothing after this call. */
export function beQuiet(): void {
  isQuiet = true
}

/** Whether progress may be drawn on the terminal. */
export function showsProgress(): boolean {
  return process.stderr.isTTY && !isQuiet
}

/** Prints a progress message on stderr, unless `--quiet` is given. Use `tell` for problems and results. */
export function note(line: string): void {
  if (!isQuiet) tell(line)
}

/** Call this before printing secrets. A shell creates the target of `>` with the umask, which lets others read it. */
export function closeOutputFile(): void {
  const output = fstatSync(1)
  if (output.isFile() && output.uid === process.getuid?.()) fchmodSync(1, output.mode & 0o700)
}

export function tell(line: string): void {
  // If our own colours are off, colour codes in text from other peers are escaped too.
  process.stderr.write(`${escaped(line, paint('red', '') !== '')}\n`)
}

const colour = String.raw`\u001b\[[\d;]*m`
const unsafe = String.raw`[^\P{Cc}\n\t]|[\u202a-\u202e\u2066-\u2069]`
const commands = new RegExp(`${colour}|${unsafe}`, 'gu')

/** Escapes control characters and those that change text direction as `\u001b`, which keeps JSON valid. */
export function escaped(text: string, hasColours = false): string {
  return text.replace(commands, (found) => {
    if (found.length > 1 && hasColours) return found
    return found.replace(/^./su, (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`)
  })
}

/** Writes to stdout. Resolves when the operating system has the bytes, and rejects if the reader has exited. */
export function write(data: string | Uint8Array): Promise<void> {
  const shown = process.stdout.isTTY ? escaped(Buffer.from(data).toString(), true) : data
  return new Promise((resolve, reject) => process.stdout.write(shown, (error) => (error ? reject(error) : resolve())))
}

/** Reports how many records were sent. After a failure it ignores `--quiet`: the user needs the count to resume. */
export function tellCount(sentence: string, isWhole: boolean): void {
  if (isWhole) note(sentence)
  else tell(sentence)
}

export const newline = Buffer.from('\n')

export function writeJson(value: unknown): Promise<void> {
  return write(`${JSON.stringify(value)}\n`)
}

/** Aborts when the reader of stdout exits, as in `grapevine sub | head`. That is not a failure. */
export function stdoutClosed(): AbortSignal {
  const closed = new AbortController()
  process.stdout.on('error', (error: NodeJS.ErrnoException) => {
    if (error.code === 'EPIPE') closed.abort()
  })
  return closed.signal
}

export function brokenPipe(): NodeJS.ErrnoException {
  return Object.assign(new Error('stdout is closed'), { code: 'EPIPE' })
}

export function isBrokenPipe(error: unknown): boolean {
  const { code } = error as NodeJS.ErrnoException
  return code === 'EPIPE' || code === 'ERR_STREAM_DESTROYED'
}

export function cellOf(text: string): string {
  return escaped(text).replaceAll('\n', '\\n').replaceAll('\t', '\\t')
}

/** Formats a peer as its name and the end of its id, because several peers may have the same name. */
export function peerText({ id, name }: { id: string; name?: string | undefined }): string {
  const end = id.slice(-6)
  return name === undefined ? end : `${cellOf(name)} (${end})`
}

export function table(head: string[], given: string[][]): string {
  const rows = given.map((row) => row.map(cellOf))
  const widths = head.map((title, at) => Math.max(title.length, ...rows.map((row) => row[at]?.length ?? 0)))
  const line = (cells: string[]) =>
    cells
      .map((cell, at) => cell.padEnd(widths[at] ?? 0))
      .join('  ')
      .trimEnd()
  return `${[line(head), ...rows.map(line)].join('\n')}\n`
}

/** `1 record`, `2 records`. */
export function countOf(count: number, noun: string): string {
  return `${count} ${noun}${count === 1 ? '' : 's'}`
}

export function byteText(bytes: number): string {
  const units = ['B', 'KiB', 'MiB', 'GiB', 'TiB']
  const at = bytes < 1 ? 0 : Math.min(units.length - 1, Math.floor(Math.log2(bytes) / 10))
  return `${at === 0 ? bytes : (bytes / 1024 ** at).toFixed(1)} ${units[at]}`
}

export function agoText(time: number, now = Date.now()): string {
  const seconds = Math.max(0, Math.round((now - time) / 1000))
  const [unit, size] =
    seconds < 120 ? ['s', 1] : seconds < 7_200 ? ['min', 60] : seconds < 172_800 ? ['h', 3_600] : ['d', 86_400]
  return `${Math.floor(seconds / Number(size))} ${unit}`
}

/** A handler for `catch` on a step that the command can do without. Prints only errors that point to a bug. */
export function tellIfUnexpected(error: unknown): void {
  if (!['GrapevineError', 'AbortError'].includes(Object(error).name)) tell(String(error))
}
