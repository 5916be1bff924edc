/** Reads a password from stdin. An argument would be visible in the process list and in the shell's history. */
import { createInterface } from 'node:readline/promises'
import { Writable } from 'node:stream'
import { buffer } from 'node:stream/consumers'
import { isHash } from '../../node/gateway/users.ts'
import { GrapevineError } from '../../node/index.ts'
import { textOf } from './text.ts'

const refusal = (why: string) => new GrapevineError('InvalidOption', why, { option: 'password' })

/** Asks twice on a terminal. Throws `InvalidOption`. */
export async function readPassword(): Promise<string> {
  const password = process.stdin.isTTY ? await askTwice() : passwordIn(await buffer(process.stdin))
  if (password === '') throw refusal('there is no password: type it, or pipe it in, as in `< password.txt`')
  if (/[\r\n]/.test(password)) throw refusal('the password has several lines: give only one')
  if (isHash(password.replace(/^[^:]*:(?=[${])/, '')))
    throw refusal('this is the hash of a password: give the password itself')
  return password
}

function passwordIn(bytes: Buffer): string {
  try {
    return textOf(bytes).replace(/\r?\n$/, '')
  } catch (error) {
    throw refusal(`the password cannot be read: ${(error as Error).message}`)
  }
}

async function askTwice(): Promise<string> {
  const hidden = new Writable({ write: (_chunk, _encoding, done) => done() })
  const terminal = createInterface({ input: process.stdin, output: hidden, terminal: true, historySize: 0 })
  const lines = terminal[Symbol.asyncIterator]()
  const ask = async (question: string): Promise<string> => {
    process.stderr.write(question)
    // Ctrl-C ends the iterator, which gives an empty password.
    const { value = '' } = await lines.next()
    process.stderr.write('\n')
    return value
  }
  try {
    const password = await ask('Password: ')
    if (password !== '' && password !== (await ask('Repeat the password: ')))
      throw refusal('the passwords differ: try again')
    return password
  } finally {
    terminal.close()
  }
}
