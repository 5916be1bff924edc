import { isUtf8 } from 'node:buffer'
import type { Readable } from 'node:stream'
import { buffer } from 'node:stream/consumers'
import type { Command } from 'commander'
import { type Headers, isError, type RequestInfo } from '../../node/index.ts'
import { openPeer, type PlaceOptions, withPeer } from '../connect/open.ts'
import { argumentOf, asUtf8 } from '../input/text.ts'
import { atLeastOne, header, period } from '../options/argument.ts'
import { addPlaceOptions } from '../options/shared-options.ts'
import { newline, note, paint, tell, write, writeJson } from '../output.ts'
import { jsonValue } from '../print/json-line.ts'
import { exec } from '../process/exec.ts'
import { assertRunnable } from '../process/runnable.ts'
import { aborted, stopSignal } from '../process/stop.ts'

interface RequestOptions extends PlaceOptions {
  timeout?: number
  header?: Headers
}

interface RespondOptions extends PlaceOptions {
  exec: string
  concurrency?: number
  count?: number
}

export function addRequest(program: Command): void {
  const command = program
    .command('request')
    .description('Send a request to a responder on a topic, and print the reply.')
    .argument('<topic>')
    .argument('[value]', 'the value of the request (default: all of stdin)')
    .option('--timeout <duration>', 'how long to wait for the reply (default: 10s)', period)
    .option('--header <name=value>', 'add this header to the request (repeatable)', header)
  addPlaceOptions(command).action(request)
}

export function addRespond(program: Command): void {
  const command = program
    .command('respond')
    .description(
      'Reply to the requests on a topic with the output of a command. The command gets the environment variables GRAPEVINE_TOPIC, GRAPEVINE_PUBLISHER, GRAPEVINE_TIME and GRAPEVINE_ATTEMPT.',
    )
    .argument('<topic>')
    .requiredOption(
      '--exec <command>',
      'run this shell command for each request, with the value on stdin. The output of the command is the reply. An exit code other than 0 fails the request',
    )
    .option('--concurrency <n>', 'how many requests are processed at the same time', atLeastOne, 1)
    .option('--count <n>', 'exit after this many requests', atLeastOne)
  addPlaceOptions(command).action(respond)
}

async function request(topic: string, value: string | undefined, options: RequestOptions): Promise<void> {
  const asked = value === undefined ? await whole(process.stdin) : Buffer.from(argumentOf(value))
  await withPeer(options, async ({ peer }, stop) => {
    const { timeout: timeoutMs, header: headers, json } = options
    const answering = peer.request<Uint8Array>(topic, asked, { codec: 'bytes', timeoutMs, headers })
    const answer = await Promise.race([answering, aborted(stop)])
    if (answer) return write(json ? `{"answer":${jsonValue(answer)}}\n` : Buffer.concat([answer, newline]))
    // Closes the peer here, because draining it would wait for the reply.
    await peer.close()
    note('stopped before an answer arrived')
    process.exitCode = 1
  })
}

async function whole(input: Readable): Promise<Buffer> {
  const given = await buffer(input)
  // Bytes that cannot be converted are sent unchanged, as the next line tells the user.
  const value = await buffer(asUtf8([given])).catch(() => given)
  if (!isUtf8(value)) tell('stdin is not UTF-8, so its bytes are sent unchanged: if it is text, convert it to UTF-8')
  return value
}

/** Removes the line break that `echo` adds. On Windows, the line break has two characters. */
function withoutEnd(output: Buffer): Buffer {
  if (output.at(-1) !== newline[0]) return output
  return output.subarray(0, output.at(-2) === 13 ? -2 : -1)
}

async function respond(topic: string, options: RespondOptions): Promise<void> {
  const { concurrency = 1, count = Number.POSITIVE_INFINITY, json } = options
  await assertRunnable(options.exec)
  const stop = stopSignal()
  const enough = new AbortController()
  const opened = await openPeer(options, stop)
  const tally = { answered: 0, failed: 0 }
  let failure: unknown
  const fail = (error: unknown): never => {
    failure = error
    enough.abort()
    throw error
  }
  const handler = async (value: Uint8Array, { headers, publisher, time, attempt }: RequestInfo) => {
    const env = {
      GRAPEVINE_TOPIC: topic,
      GRAPEVINE_PUBLISHER: publisher,
      GRAPEVINE_TIME: String(time),
      GRAPEVINE_ATTEMPT: String(attempt),
    }
    const { exitCode, ms, output } = await exec(options.exec, { value, env, stdout: 'output' }).catch(fail)
    tally[exitCode === 0 ? 'answered' : 'failed']++
    if (json) {
      // The requester gets the answer even if this write fails.
      await writeJson({ publisher, attempt, headers, exitCode, ms })
        .catch((error) => fail(error))
        .catch(() => undefined)
    }
    if (tally.answered + tally.failed >= count) enough.abort()
    if (exitCode !== 0) {
      tell(`${paint('red', 'a request')} from ${publisher} failed: exit ${exitCode}`)
      throw new Error(`the command ended with exit ${exitCode}`)
    }
    return withoutEnd(output)
  }
  try {
    const responder = opened.peer.topic<Uint8Array>(topic, { codec: 'bytes' }).respond(handler, { concurrency })
    note(`responding on ${topic}`)
    await Promise.race([aborted(AbortSignal.any([stop, enough.signal])), responder.ended])
    await responder.close().catch((error) => {
      if (!isError(error, 'PeerClosed')) throw error
    })
  } finally {
    await opened.end()
  }
  note(`answered ${tally.answered}, failed ${tally.failed}`)
  if (failure !== undefined) throw failure
}
