import type { Command } from 'commander'
import type { PublishManyResult } from '../../node/index.ts'
import { confirmationsFor, findsOthers, openPeer, type PlaceOptions } from '../connect/open.ts'
import { addSourceOptions, type SourceOptions, sourceOf, valuesDescription } from '../input/source.ts'
import { count, header, period } from '../options/argument.ts'
import { addKeyOptions } from '../options/sending.ts'
import { addPlaceOptions } from '../options/shared-options.ts'
import { note, tell, tellCount, tellIfUnexpected, writeJson } from '../output.ts'
import { warnOfOtherKind } from '../print/other-kind.ts'
import { stopSignal } from '../process/stop.ts'

interface PubOptions extends PlaceOptions, SourceOptions {
  confirm?: number
  timeout?: number
}

export function addPub(program: Command): void {
  const command = program
    .command('pub')
    .description('Publish records to a topic. Exits with 0 only if all records were confirmed.')
    .argument('<topic>')
    .argument('[values...]', valuesDescription)
  addKeyOptions(command)
    .option('--header <name=value>', 'add this header to every record (repeatable)', header)
    .option(
      '--confirm <n>',
      'how many other peers must store each record on disk before it counts as confirmed (default: 1). The default is 0 if the peer runs alone or has detected that it is cut off from all other peers, and the record then has only one copy. If the command starts a temporary peer without a data directory, it always needs at least one other peer, and fails if it finds none',
      count,
    )
    .option('--timeout <duration>', 'how long to wait for the confirmations (default: 30s)', period)
  addPlaceOptions(addSourceOptions(command)).action(pub)
}

async function pub(topic: string, values: string[], options: PubOptions): Promise<void> {
  const stop = stopSignal()
  const source = await sourceOf(values, options, stop)
  const opened = await openPeer(options, stop).catch((error) => {
    source.end()
    throw error
  })
  const state = { result: { published: 0, confirmed: 0, copies: 0 }, failure: undefined as unknown }
  // An input error is thrown only after the records before it are confirmed, so that the reported count is exact.
  async function* records() {
    try {
      yield* source.records()
    } catch (error) {
      state.failure = error
    }
  }
  let warning: Promise<void> | undefined
  try {
    const stream = opened.peer.topic<Uint8Array>(topic, { codec: 'bytes' })
    const confirm = await confirmationsFor(opened, options.confirm, stop)
    if (confirm === undefined) await findsOthers(opened, stop)
    // A failed check must not fail the publishing.
    warning = warnOfOtherKind(opened.peer, topic, options.namespace).catch(tellIfUnexpected)
    state.result = await stream.publishMany(records(), {
      confirm,
      timeoutMs: options.timeout,
      onProgress: (result) => {
        state.result = result
        source.onProgress(result)
      },
    })
    if (state.failure !== undefined) throw state.failure
  } catch (error) {
    source.end()
    if (!options.json) tell(sentenceOf(state.result))
    throw error
  } finally {
    source.end()
    if (options.json) await writeJson(state.result)
    await warning
    await opened.end()
  }
  const { published, confirmed } = state.result
  const isWhole = source.skipped === 0 && !stop.aborted && confirmed === published
  if (!options.json) tellCount(sentenceOf(state.result), isWhole)
  if (stop.aborted) note('stopped before the end of the input')
  process.exitCode = isWhole ? 0 : 1
}

function sentenceOf({ published, confirmed, copies }: PublishManyResult): string {
  const others = copies === 1 ? 'one other peer' : `${copies} other peers`
  return `published ${published}, confirmed ${confirmed}${copies > 0 ? ` by ${others}` : ''}`
}
