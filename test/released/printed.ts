/** What programs of the released version print, now and then. */
import { spawn } from 'node:child_process'
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import * as assert from 'uvu/assert'

/** Resolves with the lines that a command prints, run where only its own peers are found. */
export async function printedBy(folder: string, command: string, args: string[]): Promise<string[]> {
  const [XDG_RUNTIME_DIR, XDG_DATA_HOME] = [join(folder, 'runtime'), join(folder, 'data')]
  for (const made of [XDG_RUNTIME_DIR, XDG_DATA_HOME]) mkdirSync(made, { mode: 0o700 })
  const env = { ...process.env, XDG_RUNTIME_DIR, XDG_DATA_HOME, GRAPEVINE_MESH: '', GRAPEVINE_TOKEN: '' }
  const child = spawn(command, args, { cwd: folder, env, stdio: ['ignore', 'pipe', 'inherit'] })
  let out = ''
  child.stdout.on('data', (chunk) => {
    out += chunk
  })
  const code = await new Promise((resolve) => child.once('close', resolve))
  assert.is(code, 0, out)
  return out.split('\n')
}

/** Resolves with the lines that a shell script prints beside a running peer. `main` is the script of `grapevine`. */
export function printedByCommands(folder: string, main: string, commands: string): Promise<string[]> {
  writeFileSync(join(folder, 'grapevine'), `#!/bin/sh\nexec '${process.execPath}' '${main}' "$@"\n`, { mode: 0o755 })
  const script = `
    PATH="${folder}:$PATH"
    grapevine up --no-discovery 2>/dev/null & peer=$!
    trap 'kill $peer; wait $peer' EXIT
    until test -f "$XDG_DATA_HOME/grapevine/default/peer.json"; do sleep 0.1; done
    . '${join(import.meta.dirname, 'say.sh')}'
    . '${commands}'`
  return printedBy(folder, 'bash', ['-c', script])
}

/** What the released version printed. */
export const expected = (name: string): string[] => readFileSync(join(import.meta.dirname, name), 'utf8').split('\n')
