/** The JavaScript API of the checkout that is measured, embedded or through `connectPeer`. */
import { randomUUID } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import type * as Library from '../../../../node/index.ts'
import { type Client, type Inbox, prefetch, type Stop, type Target } from '../client.ts'

const text = { codec: 'text' } as const

const libraryOf = ({ files }: Target): Promise<typeof Library> => import(pathToFileURL(files.library).href)

export const tokenOf = ({ folder }: Target): string => readFileSync(join(folder, 'peer-0', 'token'), 'utf8').trim()

export async function openEmbedded(target: Target): Promise<Client> {
  const { createPeer } = await libraryOf(target)
  return clientOf(await createPeer({ data: join(target.folder, 'peer'), mesh: randomUUID(), discover: false }))
}

export async function openConnected(target: Target): Promise<Required<Client>> {
  const { connectPeer } = await libraryOf(target)
  return clientOf(await connectPeer({ api: `127.0.0.1:${target.port}`, token: tokenOf(target) }))
}

async function pump(records: AsyncIterable<{ value: string; ack(): Promise<void> }>, inbox: Inbox): Promise<Stop> {
  const iterator = records[Symbol.asyncIterator]()
  const work = async () => {
    for await (const record of { [Symbol.asyncIterator]: () => iterator }) inbox.take(record.value, record.ack())
  }
  work().catch(inbox.fail)
  return () => iterator.return?.()
}

function clientOf(peer: Library.Peer): Required<Client> {
  const subjects = () => peer.subjects<string>(text)
  return {
    queue: {
      declare: (name) => peer.queue(name, text).configure({ maxReceives: 5 }),
      sender(name) {
        const queue = peer.queue(name, text)
        return (body) => queue.send(body)
      },
      consume: (name, inbox) => pump(peer.queue(name, text).consume({ concurrency: prefetch }), inbox),
    },
    topic: {
      declare: (name) => peer.topic(name, text).configure({}),
      sender(name) {
        const topic = peer.topic(name, text)
        return (body) => topic.publish(body)
      },
      consume: (name, inbox) => pump(peer.topic(name, text).subscribe({ name, from: 'earliest' }), inbox),
    },
    subject: {
      async declare(name) {
        await using subscription = subjects().subscribe(name, { name })
        await subscription.ready
      },
      sender(name) {
        const own = subjects()
        return (body) => own.publish(name, body)
      },
      consume: (name, inbox) => pump(subjects().subscribe(name, { name }), inbox),
    },
    log: {
      declare: (name) => peer.log(name, text).create(),
      sender(name) {
        const log = peer.log(name, text)
        return (body) => log.append(body)
      },
      consume: (name, inbox) =>
        pump(peer.log(name, text).group(name, { from: 'earliest' }).consume({ concurrency: prefetch }), inbox),
    },
    async responder(name) {
      const responder = peer.topic<string>(name).respond((body) => body)
      await responder.ready
      return { request: (body) => peer.request<string>(name, body), stop: () => responder.close() }
    },
  }
}
