/** STOMP 1.2 over TCP, which `@stomp/stompjs` lacks. Bodies are text without NUL, so a NUL ends each frame. */
import { connect, type Socket } from 'node:net'
import { type Client, type Inbox, type Lane, prefetch, type Target } from '../client.ts'

type Headers = Record<string, string | number>

class StompConnection {
  readonly inboxes = new Map<string, Inbox>()
  readonly #socket: Socket
  readonly #receipts = new Map<string, () => void>()
  #nextReceipt = 0
  #unfinished = ''

  constructor(port: number) {
    this.#socket = connect({ host: '127.0.0.1', port, noDelay: true })
    this.#socket.setEncoding('utf8').on('data', (text: string) => this.#onText(text))
  }

  login(id: string): Promise<void> {
    this.#write('CONNECT', { 'accept-version': '1.2', host: 'localhost', 'client-id': id })
    return new Promise((resolve) => this.#receipts.set('CONNECTED', resolve))
  }

  /** Resolves with the receipt. */
  ask(command: string, headers: Headers, body = ''): Promise<void> {
    const receipt = String(this.#nextReceipt++)
    this.#write(command, { ...headers, receipt }, body)
    return new Promise((resolve) => this.#receipts.set(receipt, resolve))
  }

  #write(command: string, headers: Headers, body = ''): void {
    const lines = Object.entries(headers).map(([name, value]) => `${name}:${value}\n`)
    this.#socket.write(`${command}\n${lines.join('')}\n${body}\0`)
  }

  #onText(text: string): void {
    const frames = text.split('\0')
    frames[0] = this.#unfinished + frames[0]
    this.#unfinished = frames.pop() as string
    for (const frame of frames) this.#onFrame(frame.trimStart())
  }

  #onFrame(frame: string): void {
    const headEnd = frame.indexOf('\n\n')
    const [command = '', ...lines] = frame.slice(0, headEnd).split('\n')
    const header = (name: string) => lines.find((line) => line.startsWith(`${name}:`))?.slice(name.length + 1) ?? ''
    if (command === 'ERROR') throw new Error(header('message'))
    if (command === 'MESSAGE') {
      const inbox = this.inboxes.get(header('subscription'))
      if (inbox === undefined) return
      this.#write('ACK', { id: header('ack') })
      inbox.take(frame.slice(headEnd + 2))
      return
    }
    const receipt = header('receipt-id') || command
    this.#receipts.get(receipt)?.()
    this.#receipts.delete(receipt)
  }
}

export async function openStomp({ port }: Target): Promise<Client> {
  const sender = new StompConnection(port)
  const worker = new StompConnection(port)
  await Promise.all([sender.login('sender'), worker.login('worker')])
  const laneOf = (prefix: string, termsOf: (name: string) => Headers): Lane => {
    const subscribe = async (id: string) => {
      const terms = { ack: 'client-individual', 'activemq.prefetchSize': prefetch, ...termsOf(id) }
      await worker.ask('SUBSCRIBE', { id, destination: prefix + id, ...terms })
      return () => worker.ask('UNSUBSCRIBE', { id })
    }
    return {
      declare: async (name) => (await subscribe(name))(),
      sender: (name) => (body) => sender.ask('SEND', { destination: prefix + name, persistent: 'true' }, body),
      consume(name, inbox) {
        worker.inboxes.set(name, inbox)
        return subscribe(name)
      },
    }
  }
  return {
    queue: laneOf('/queue/', () => ({})),
    subject: laneOf('/topic/', (name) => ({ 'activemq.subscriptionName': name })),
  }
}
