/** The verbs of `grapevine subject` that change something. */
import { GrapevineError, type Headers } from '../../node/index.ts'
import { type PlaceOptions, withPeer } from '../connect/open.ts'
import { mayDelete } from '../input/confirm.ts'
import { argumentOf } from '../input/text.ts'
import { countOf, note, writeJson } from '../output.ts'

async function report({ json }: PlaceOptions, result: object, sentence: string): Promise<void> {
  if (json) await writeJson(result)
  else note(sentence)
}

export async function publish(
  subject: string,
  values: string[],
  options: PlaceOptions & { retain?: boolean; header?: Headers; expires?: number },
): Promise<void> {
  const { retain, header: headers, expires: expiresMs } = options
  await withPeer(options, async ({ peer }) => {
    const subjects = peer.subjects<string>({ codec: 'text' })
    for (const value of values)
      await subjects.publish(argumentOf(subject), argumentOf(value), { retain, headers, expiresMs })
  })
  await report(options, { published: values.length }, `published ${countOf(values.length, 'message')}`)
}

export async function clear(subject: string, options: PlaceOptions): Promise<void> {
  await withPeer(options, ({ peer }) => peer.subjects().clearRetained(argumentOf(subject)))
  await report(options, { cleared: subject }, `${subject} has no retained value now`)
}

export async function unsubscribe(name: string, options: PlaceOptions & { yes?: boolean }): Promise<void> {
  await withPeer(options, async ({ peer }, stop) => {
    const subjects = peer.subjects()
    if (!(await subjects.subscribers()).some((each) => each.name === name)) {
      const sentence = `there is no subscriber ${name}: see \`grapevine subject subscribers\``
      throw new GrapevineError('InvalidOption', sentence, { option: 'name' })
    }
    if (!(await mayDelete({ reasons: [`messages may be waiting for ${name}`], yes: options.yes, stop }))) return
    await subjects.deleteSubscriber(name)
    await report(options, { deleted: name }, `deleted the subscriber ${name}`)
  })
}

export async function changeBinding(
  change: 'bind' | 'unbind',
  filter: string,
  queue: string | undefined,
  options: PlaceOptions & { where?: string; log?: string },
): Promise<void> {
  const { where, log } = options
  if ((queue === undefined) === (log === undefined))
    throw new GrapevineError('InvalidOption', 'give either a queue or --log', { option: 'log' })
  const name = queue ?? (log as string)
  const method = queue === undefined ? (`${change}Log` as const) : change
  await withPeer(options, ({ peer }) => peer.subjects()[method](name, argumentOf(filter), { where }))
  await report(
    options,
    { queue, log, filter, where },
    `${name} ${change === 'bind' ? 'receives' : 'no longer receives'} ${filter}`,
  )
}
