/** Answers the HTTP request that opens a WebSocket (RFC 6455, section 4). Any path is accepted. */
import { hash } from 'node:crypto'
import { isLoopback } from '../http/guard.ts'

export interface WebSocketOptions {
  /** The subprotocols that the server speaks, the preferred one first. A client may also ask for none. */
  readonly subprotocols: readonly string[]
  /** If true, output that is valid UTF-8 is sent in text messages. Otherwise all messages are binary. */
  readonly prefersText?: boolean
  readonly access: { readonly isOpen: boolean }
}

export interface Handshake {
  readonly response: string
  readonly isAccepted: boolean
  /** Whether the request comes from a web page that is not served from the browser's own machine. */
  readonly isForeignPage: boolean
}

const keySuffix = '258EAFA5-E914-47DA-95CA-C5AB0DC85B11'

export function handshakeFor(request: string, { subprotocols, access }: WebSocketOptions): Handshake {
  const headers = headersIn(request)
  const key = headers.get('sec-websocket-key')
  if (headers.get('upgrade')?.toLowerCase() !== 'websocket' || key === undefined)
    return refusal('426 Upgrade Required', 'This port serves WebSocket clients, not web pages.')
  if (headers.get('sec-websocket-version') !== '13')
    return refusal('426 Upgrade Required', 'Only version 13 of WebSocket is supported.')
  const origin = headers.get('origin')
  const isForeignPage = origin !== undefined && !isLocal(origin)
  // Any web page can make a browser connect to loopback, where a peer without users asks for no password.
  if (isForeignPage && access.isOpen)
    return refusal('403 Forbidden', 'Pages from other hosts can connect only if the peer has users.')
  const asked = headers.get('sec-websocket-protocol')?.split(',')
  const chosen = subprotocols.find((name) => asked?.some((each) => each.trim() === name))
  if (asked !== undefined && chosen === undefined)
    return refusal('400 Bad Request', `The subprotocols of this port are ${subprotocols.join(', ')}.`)
  const lines = ['HTTP/1.1 101 Switching Protocols', 'Upgrade: websocket', 'Connection: Upgrade']
  lines.push(`Sec-WebSocket-Accept: ${hash('sha1', key + keySuffix, 'base64')}`)
  if (chosen !== undefined) lines.push(`Sec-WebSocket-Protocol: ${chosen}`)
  return { response: `${lines.join('\r\n')}\r\n\r\n`, isAccepted: true, isForeignPage }
}

export function refusal(status: string, sentence: string): Handshake {
  const lines = [`HTTP/1.1 ${status}`, 'Connection: close', 'Sec-WebSocket-Version: 13', 'Content-Type: text/plain']
  const response = `${lines.join('\r\n')}\r\nContent-Length: ${sentence.length + 1}\r\n\r\n${sentence}\n`
  return { response, isAccepted: false, isForeignPage: false }
}

function headersIn(request: string): Map<string, string> {
  const headers = new Map<string, string>()
  for (const line of request.split('\r\n').slice(1)) {
    const colon = line.indexOf(':')
    const [name, value] = [line.slice(0, colon).toLowerCase(), line.slice(colon + 1).trim()]
    headers.set(name, headers.has(name) ? `${headers.get(name)},${value}` : value)
  }
  return headers
}

function isLocal(origin: string): boolean {
  return URL.canParse(origin) && isLoopback(new URL(origin).hostname.replace(/^\[|\]$/g, ''))
}
