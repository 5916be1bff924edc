/**
 * Answers as Amazon SQS does, so that programs written for it use the queues of a peer.
 *
 * Requests are POSTs in the JSON protocol (`json.ts`) or the Query protocol (`query.ts`), which only differ in how they
 * are written. `actions.ts` does what they ask for. Refuses requests larger than the limits, and those without the
 * signature of a user. Where anybody may ask, refuses web pages of other origins. See docs/sqs.md.
 */
import { randomUUID } from 'node:crypto'
import type { IncomingMessage, ServerResponse } from 'node:http'
import type { Peer } from '../../types.ts'
import { Access, type AccessOptions } from '../access.ts'
import { brokerOf } from '../contract.ts'
import { refusalOf } from '../http/guard.ts'
import { Served } from '../served.ts'
import { actions } from './actions.ts'
import { BodyReader, discard } from './body.ts'
import type { Call } from './call.ts'
import { SqsError, sqsErrorOf } from './error.ts'
import { serverFor } from './http-server.ts'
import { json } from './json.ts'
import type { Protocol } from './protocol.ts'
import { query } from './query.ts'
import { Queues } from './queues.ts'
import { SignatureReader } from './signature.ts'
import { MoveTasks } from './tasks.ts'

const forgetMs = 5_000

export interface SqsOptions extends Partial<AccessOptions> {
  /** A peer of this process. */
  peer: Peer
}

export interface SqsServer extends AsyncDisposable {
  /** `HOST:PORT`. */
  readonly address: string
  /** The endpoint for SDKs, `http://HOST:PORT` or `https://HOST:PORT`. */
  readonly endpoint: string
  /** Ends all connections. The peer goes on. */
  close(): Promise<void>
}

/**
 * Serves SQS. Throws `InvalidOption` for an address beyond loopback without users, and for files that are of no use;
 * `ListenFailed` for an address in use.
 */
export async function serveSqs({ peer, listen = '127.0.0.1:9324', users, tls }: SqsOptions): Promise<SqsServer> {
  const access = await Access.open('SQS', { listen, users, tls })
  const broker = brokerOf(peer)
  const queues = new Queues(broker)
  const served = new Served(broker, 'sqs')
  const core = {
    access,
    signatures: new SignatureReader((user) => access.passwordOf(user)),
    queues,
    tasks: new MoveTasks(queues),
    bodies: new BodyReader(),
    served,
  }
  const server = serverFor(access, (request, response) => void serve(core, request, response))
  const address = await access.listen(server)
  access.watch(server, broker)
  const endpoint = `${schemeOf(access)}://${address}`
  served.open(endpoint)
  core.tasks.open()
  const forgetting = queues.clock.every(forgetMs, () => queues.forgetDeleted())
  const close = async () => {
    served.close()
    access.close()
    core.tasks.close()
    forgetting.cancel()
    const closed = new Promise((resolve) => server.close(resolve))
    server.closeAllConnections()
    await closed
  }
  return { address, endpoint, close, [Symbol.asyncDispose]: close }
}

const schemeOf = ({ certificate }: Access) => (certificate === undefined ? 'http' : 'https')

interface Core extends Pick<Call, 'queues' | 'tasks'> {
  access: Access
  signatures: SignatureReader
  bodies: BodyReader
  served: Served
}

async function serve(core: Core, request: IncomingMessage, response: ServerResponse): Promise<void> {
  const requestId = randomUUID()
  const protocol = request.headers['x-amz-target'] === undefined ? query : json
  let [status, body, headers] = [200, '', {}]
  try {
    body = await answer(protocol, core, request, { requestId, response })
  } catch (error) {
    const failure = sqsErrorOf(error)
    status = failure.status
    body = protocol.writeError(failure, requestId)
    // SDKs take the code of the Query protocol from this header.
    headers = { 'x-amzn-query-error': `${failure.code};${failure.isOfSender ? 'Sender' : 'Receiver'}` }
    if (!request.complete) await discard(request).catch(() => undefined)
    // The rest of a larger body would be read as the next request.
    if (!request.complete) headers = { ...headers, connection: 'close' }
  }
  // The client is gone.
  if (response.destroyed) return
  const length = Buffer.byteLength(body)
  const about = { 'content-type': protocol.contentType, 'content-length': length, 'x-amzn-requestid': requestId }
  response.writeHead(status, { ...about, ...headers }).end(body)
}

async function answer(
  protocol: Protocol,
  core: Core,
  request: IncomingMessage,
  { requestId, response }: { requestId: string; response: ServerResponse },
): Promise<string> {
  const { headers, method, url = '/' } = request
  // A page of another site can make a browser send a GET without saying where it comes from.
  if (method !== 'POST') throw new SqsError('UnknownOperationException', 'SQS is asked with POST here.')
  const { body, user } = await checked(core, request)
  const { action, input } = protocol.read(body, headers, url)
  const act = actions.get(action)
  if (act === undefined)
    throw new SqsError(
      'UnknownOperationException',
      `The action ${action.slice(0, 100)} is not valid for this endpoint.`,
    )
  // A proxy in front may have ended TLS.
  const scheme = headers['x-forwarded-proto'] === 'https' ? 'https' : schemeOf(core.access)
  const place = { endpoint: `${scheme}://${headers.host}`, region: regionIn(headers.authorization) }
  const connection = core.served.connectionOf(request, user)
  connection.did(action)
  const waits = action === 'ReceiveMessage'
  if (waits) connection.wait(1)
  let signal: AbortSignal | undefined
  try {
    const result = await act({
      input,
      place,
      // Made for the few actions that wait, since it costs as much as reading the request.
      get signal() {
        signal ??= goneSignalOf(response)
        return signal
      },
      holder: connection.holder,
      queues: core.queues,
      tasks: core.tasks,
    })
    return protocol.write(action, result, requestId)
  } finally {
    if (waits) connection.wait(-1)
  }
}

function goneSignalOf(response: ServerResponse): AbortSignal {
  const gone = new AbortController()
  const onClose = () => {
    // After each answer too.
    if (!response.writableFinished) gone.abort(new Error('the client is gone'))
  }
  if (response.destroyed) onClose()
  else response.once('close', onClose)
  return gone.signal
}

/** Reads the body of a request that may be answered, and says who sent it if there are users. */
async function checked(
  { access, signatures, bodies }: Core,
  request: IncomingMessage,
): Promise<{ body: Buffer; user?: string }> {
  if (access.isOpen) {
    const refusal = refusalOf(request.headers, undefined)
    if (refusal) throw new SqsError('AccessDeniedException', refusal.message)
    return { body: await bodies.read(request) }
  }
  // Any host and origin will do: a page that makes a browser send a request cannot sign it.
  const { user, check } = signatures.read(request, Date.now())
  const body = await bodies.read(request)
  check(body)
  return { body, user }
}

/** The region that the client signed for: `Credential=KEY/DATE/REGION/sqs/aws4_request`. */
function regionIn(authorization = ''): string {
  return /Credential=[^/]*\/\d+\/([\w-]+)\//.exec(authorization)?.[1] ?? 'us-east-1'
}
