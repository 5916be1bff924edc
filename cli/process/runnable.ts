/**
 * Checks whether an `--exec` command can run at all. A missing program looks like one that exits with 127, so the
 * program names are looked up. A name that cannot be determined is assumed to exist.
 */
import { execFile } from 'node:child_process'
import { constants, createReadStream } from 'node:fs'
import { access, stat } from 'node:fs/promises'
import { text } from 'node:stream/consumers'
import { promisify } from 'node:util'
import { GrapevineError } from '../../node/index.ts'

const run = promisify(execFile)
/** Matches the assignments and wrapper commands that may precede the name of the actual program. */
const before = String.raw`(?:\w+=\S*|exec|command|env|nohup|nice|setsid|time|timeout +[\d.]+[smhd]?) +`
const named = new RegExp(String.raw`^\s*(?:${before})*([\w./~$+-]+)(?=\s|$)`)

/** Throws `InvalidOption` if the command certainly cannot run. `hasFailed` means that it has exited with 126 or 127. */
export async function assertRunnable(command: string, hasFailed = false): Promise<void> {
  if (process.platform === 'win32') return
  const why = (await syntaxErrorIn(command)) ?? (await missingOf(namesIn(command, hasFailed)))
  if (why !== undefined) throw new GrapevineError('InvalidOption', `--exec cannot be run: ${why}`, { option: 'exec' })
}

function syntaxErrorIn(command: string): Promise<string | undefined> {
  return run('/bin/sh', ['-n', '-c', command]).then(
    () => undefined,
    ({ stderr }: { stderr?: string }) => stderr?.trim() || undefined,
  )
}

function namesIn(command: string, hasFailed: boolean): string[] {
  const blank = (quoted: string) => '_'.repeat(quoted.length)
  const bare = command.replace(/'[^']*'|"(?:[^"\\]|\\.)*"|\\./gs, blank).replace(/[<>]&/g, blank)
  // These constructs change how names are resolved, or contain words that are not commands.
  if (/\bPATH=|\bcase\b|\b(?:source|eval|alias)\s|(?:^|\s)\.\s|<<|\(\s*\)|[`#]/.test(bare)) return []
  // In a compound command, a part may never run or may be allowed to fail. Such parts are checked only after a failure.
  if (!hasFailed && /[;\n(){}]|\|\||(?<!&)&(?!&)/.test(bare)) return []
  const isElsewhere = /\bcd\s/.test(bare)
  return [...bare.matchAll(/[^;&|\n(){}]+/g)].flatMap(({ 0: part, index }) => {
    const [all, name] = named.exec(part) ?? []
    if (all === undefined || name === undefined) return []
    const written = command.slice(index + all.length - name.length, index + all.length)
    // Skips names that cannot be resolved in advance: a variable may hold several words, and a substitution may depend
    // on the record.
    if (/^"?\$\w+"?$|\$\(|`|GRAPEVINE_/.test(written) || (isElsewhere && /^[\w.'"].*\//.test(written))) return []
    return [written]
  })
}

async function missingOf(names: string[]): Promise<string | undefined> {
  if (names.length === 0) return undefined
  const script = names.map((name) => `command -v -- ${name} || echo "?"${name}`).join('\n')
  // If the check cannot run, the command itself reports its problem later.
  const { stdout } = await run('/bin/sh', ['-c', script]).catch(() => ({ stdout: '' }))
  for (const found of stdout.trimEnd().split('\n')) {
    const name = found.replace(/^\?/, '')
    const why = name.includes('/') ? await problemOf(name) : undefined
    if (why !== undefined) return why
    if (found.startsWith('?')) return `there is no command ${name}: check its name, or give its full path`
  }
  return undefined
}

async function problemOf(path: string): Promise<string | undefined> {
  const can = (mode: number, what = path) =>
    access(what, mode).then(
      () => true,
      // Every error means that the access is not possible.
      () => false,
    )
  // A path that cannot be examined cannot be run either.
  const found = await stat(path).catch(() => undefined)
  if (found === undefined) return `there is no ${path}`
  if (found.isDirectory()) return `${path} is a directory`
  if (!(await can(constants.X_OK))) return `${path} is not executable: run \`chmod +x\` on it`
  const begin = createReadStream(path, { end: 255, encoding: 'latin1' })
  // A program may be executable without being readable.
  const [first = ''] = (await text(begin).catch(() => '')).split('\n', 1)
  const [, interpreter, program] = /^#! *(\S+) *(\S*)/.exec(first) ?? []
  if (interpreter === undefined) return undefined
  if (first.endsWith('\r')) return `${path} has Windows line endings: save it with Unix line endings`
  if (!(await can(constants.X_OK, interpreter))) return `${path} needs the interpreter ${interpreter}, which is missing`
  return interpreter.endsWith('/env') && /^\w/.test(program ?? '') ? missingOf([program as string]) : undefined
}
