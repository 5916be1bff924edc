/**
 * An SQS-compatible server, which lets applications written for Amazon SQS use the queues of a peer.
 *
 * Requests arrive in the JSON protocol (`json.ts`) or the Query protocol (`query.ts`), which differ only in encoding.
 * `actions.ts` lists their handlers. The server rejects requests that exceed the size limits. If users are configured,
 * each request must be signed by a user. Otherwise no signature is needed, but requests from web pages of other origins
 * are rejected. See docs/protocols/sqs.md. The same port serves SNS: see `../sns/service.ts`.
 */
import { randomUUID } from 'node:crypto'
import type { IncomingMessage, Server, ServerResponse } from 'node:http'
import type { Peer } from '../../base/types.ts'
import { anybody, type User } from '../../broker/permissions.ts'
import { Access, type AccessOptions } from '../access.ts'
import { brokerOf } from '../contract.ts'
import { beforeRequest, hasLeft, Stalls } from '../kit/stalls.ts'
import { Served } from '../served.ts'
import type { SnsService } from '../sns/service.ts'
import { actions, changesSettings } from './actions.ts'
import { BodyReader, discard } from './body.ts'
import type { Call } from './call.ts'
import { SqsError, sqsErrorOf, unknownAction } from './error.ts'
import { serverFor } from './http-server.ts'
import { json } from './json.ts'
import { splitUrl } from './name.ts'
import { checkOrigin } from './origin.ts'
import type { Protocol } from './protocol.ts'
import { query, queryWithJson } from './query.ts'
import { Queues } from './queues.ts'
import { regionOf, SignatureReader } from './signature.ts'
import { MoveTasks } from './tasks.ts'

const forgetMs = 5_000

/** The options of `serveSqs()`. */
export interface SqsOptions extends Partial<AccessOptions> {
  /** The peer to serve, which must run in this process. */
  peer: Peer
}

/** The server that `serveSqs()` opens. */
export interface SqsServer extends AsyncDisposable {
  /** The address that the server listens on, as `HOST:PORT`. */
  readonly address: string
  /** The endpoint URL for SDKs: `http://HOST:PORT` or `https://HOST:PORT`. */
  readonly endpoint: string
  /** Closes the server and all of its connections. The peer keeps running. */
  close(): Promise<void>
}

/**
 * Starts an SQS server.
 * - Throws `InvalidOption` if the users file or a TLS file is invalid.
 * - Throws `InvalidOption` if no users are configured and the address is not a loopback address.
 * - Throws `ListenFailed` if the address is in use.
 */
export async function serveSqs(options: SqsOptions): Promise<SqsServer> {
  const { listen, close } = await openSqs(options)
  const where = await listen().catch(async (error) => {
    await close()
    throw error
  })
  return { ...where, close, [Symbol.asyncDispose]: close }
}

interface OpenSqs {
  server: Server
  listen(): Promise<Pick<SqsServer, 'address' | 'endpoint'>>
  close(): Promise<void>
}

/**
 * Creates the server without opening a TCP port. Call `listen` on the result to open the port. The simulator does not
 * call `listen`: it passes simulated sockets to `server` as `connection` events.
 */
export async function openSqs({ peer, listen = '127.0.0.1:9324', ...options }: SqsOptions): Promise<OpenSqs> {
  const broker = brokerOf(peer, 'sqs')
  const queues = new Queues(broker, peer)
  const access = await Access.open('SQS', { ...options, listen, tokenKey: undefined }, broker)
  const served = new Served(broker, 'sqs')
  let sns: Promise<SnsService> | undefined
  const core = {
    access,
    signatures: new SignatureReader((user) => access.passwordOf(user)),
    queues,
    tasks: new MoveTasks(queues),
    bodies: new BodyReader(),
    served,
    stalls: new Stalls(broker.clock),
    sns: () => (sns ??= import('../sns/service.ts').then(({ SnsService }) => new SnsService(broker, queues))),
  }
  const { server, close: closeServer } = serverFor(
    access,
    (request, response) =>
      void serve(core, request, response).catch(broker.clock.tasks.reporting('answer an SQS request')),
  )
  const openPort = async () => {
    const address = await access.listen(server)
    access.watch(server, broker)
    const endpoint = `${schemeOf(access)}://${address}`
    served.open(endpoint, access)
    return { address, endpoint }
  }
  core.tasks.open()
  const forgetting = queues.clock.every(forgetMs, () => queues.forgetDeleted())
  const close = async () => {
    served.close()
    access.close()
    core.tasks.close()
    core.stalls.close()
    forgetting.cancel()
    await closeServer()
  }
  return { server, listen: openPort, close }
}

const schemeOf = ({ certificate }: Access) => (certificate === undefined ? 'http' : 'https')

interface Core extends Pick<Call, 'queues' | 'tasks'> {
  access: Access
  signatures: SignatureReader
  bodies: BodyReader
  served: Served
  stalls: Stalls
  /** Loads SNS on first use. */
  sns(): Promise<SnsService>
}

async function serve(core: Core, request: IncomingMessage, response: ServerResponse): Promise<void> {
  const requestId = randomUUID()
  let protocol = protocolOf(request)
  let [status, body, headers] = [200, '', {}]
  try {
    if (request.method !== 'POST' && request.method !== 'GET')
      throw new SqsError('UnknownOperationException', 'SQS accepts only GET and POST requests.')
    const waiting = beforeRequest(core.queues.view, core.stalls, false)
    await waiting
    const keyId = /^\/SimpleNotificationService-([\da-f]{32})\.pem$/.exec(request.url ?? '')?.[1]
    if (keyId !== undefined) return sendCertificate(response, await (await core.sns()).certificate(keyId))
    const caller = hasToken(request) ? { body: Buffer.alloc(0), user: nobody } : await authenticate(core, request)
    const admitted = { ...caller, requestId, response }
    if (waiting !== undefined && hasLeft(request)) return
    if (protocol !== json && isForSns(request, admitted.body)) {
      const answered = await answerSns(core, request, admitted)
      ;[protocol, status, body] = [query, answered.status, answered.body]
    } else body = await answer(protocol, core, request, admitted)
  } catch (error) {
    const failure = sqsErrorOf(error)
    status = failure.status
    body = protocol.writeError(failure, requestId)
    // SDKs read the Query protocol's error code from this header.
    headers = { 'x-amzn-query-error': `${failure.code};${failure.isOfSender ? 'Sender' : 'Receiver'}` }
    if (!request.complete)
      // The client has gone or sends too much. Either way, the connection closes below.
      await discard(request).catch(() => undefined)
    // Close the connection, because the unread rest of the body would be parsed as the next request.
    if (!request.complete) headers = { ...headers, connection: 'close' }
  }
  // The client has disconnected.
  if (response.destroyed) return
  const length = Buffer.byteLength(body)
  const about = { 'content-type': protocol.contentType, 'content-length': length, 'x-amzn-requestid': requestId }
  // Forbid caching, because a cached response to a GET would deliver the same message again.
  if (request.method === 'GET') response.setHeader('cache-control', 'no-store')
  response.writeHead(status, { ...about, ...headers }).end(body)
}

function protocolOf({ headers }: IncomingMessage): Protocol {
  if (headers['x-amz-target'] !== undefined) return json
  return headers.accept?.startsWith('application/json') ? queryWithJson : query
}

interface Admitted {
  body: Buffer
  user: User
  requestId: string
  response: ServerResponse
}

/** Certificates are public, and an endpoint that checks a signature has no login. */
function sendCertificate(response: ServerResponse, pem: string | undefined): void {
  response.writeHead(pem === undefined ? 404 : 200, { 'content-type': 'application/x-pem-file' }).end(pem)
}

/** The caller of a `SubscribeURL` or `UnsubscribeURL`. Only the token in the URL gives it any right. */
const nobody: User = { name: '', namespaces: [], mayEnter: () => false, may: () => false }

function hasToken({ method, url = '/', headers }: IncomingMessage): boolean {
  const isLink = /^\/\?Action=(ConfirmSubscription&TopicArn|Unsubscribe&SubscriptionArn)=[^&]*&Token=\w*$/.test(url)
  return isLink && method === 'GET' && headers['x-amz-target'] === undefined
}

/** SNS and STS have their own versions of the Query protocol. Only the URLs in its messages name no version. */
function isForSns({ url = '/' }: IncomingMessage, body: Buffer): boolean {
  if (/^\/\?Action=(Unsubscribe|ConfirmSubscription)&/.test(url)) return true
  return ['Version=2010-03-31', 'Version=2011-06-15'].some(
    (version) =>
      (body.includes(version) || url.includes(version)) && `&${splitUrl(url)[1]}&${body}&`.includes(`&${version}&`),
  )
}

async function answerSns(core: Core, request: IncomingMessage, { body, user, requestId }: Admitted) {
  const connection = core.served.connectionOf(request, user.name || undefined)
  return (await core.sns()).answer({
    body,
    url: request.url ?? '/',
    user,
    requestId,
    place: placeOf(core.access, request),
    trace: request.headers['x-amzn-trace-id']?.toString(),
    onAction: (action) => connection.did(action),
    hasLeft: () => hasLeft(request),
  })
}

async function answer(
  protocol: Protocol,
  core: Core,
  request: IncomingMessage,
  { body, user, requestId, response }: Admitted,
): Promise<string> {
  const { headers, url = '/' } = request
  const { action, input } = protocol.read(body, headers, url)
  const act = actions.get(action)
  if (act === undefined) throw unknownAction(action)
  const connection = core.served.connectionOf(request, user === anybody ? undefined : user.name)
  connection.did(action)
  const { view } = core.queues
  const waiting = changesSettings(action) ? view.current() : /^(Change|Purge)/.test(action) && view.barrier()
  if (waiting && (await waiting.then(() => hasLeft(request)))) return ''
  const waits = action === 'ReceiveMessage'
  if (waits) connection.wait(1)
  let signal: AbortSignal | undefined
  try {
    const result = await act({
      input,
      bytes: body.length + url.length,
      action,
      user,
      get place() {
        return placeOf(core.access, request)
      },
      trace: headers['x-amzn-trace-id']?.toString(),
      // Created lazily, because few actions need a signal and creating one costs as much as reading the request.
      get signal() {
        signal ??= disconnectSignalOf(response)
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

function placeOf(access: Access, request: IncomingMessage): Call['place'] {
  // Behind a reverse proxy that terminates TLS, the client uses HTTPS although this request arrived over HTTP.
  const scheme = request.headers['x-forwarded-proto'] === 'https' ? 'https' : schemeOf(access)
  const { localAddress = access.where.host, localPort = access.where.port } = request.socket
  const host = localAddress.replace(/^::ffff:/, '')
  const address = `${host.includes(':') ? `[${host}]` : host}:${localPort}`
  const advertised = access.advertisedFor(address)
  return {
    endpoint: `${scheme}://${request.headers.host}`,
    advertised: advertised && `${advertised.endsWith(':443') ? 'https' : schemeOf(access)}://${advertised}`,
    local: `${schemeOf(access)}://${address}`,
    region: regionOf(request),
  }
}

function disconnectSignalOf(response: ServerResponse): AbortSignal {
  const gone = new AbortController()
  const onClose = () => {
    // `close` also fires after a complete response, which is not a disconnect.
    if (!response.writableFinished) gone.abort(new Error('the client has disconnected'))
  }
  if (response.destroyed) onClose()
  else response.once('close', onClose)
  return gone.signal
}

/** Authenticates a request, and returns its body and its user. */
async function authenticate(
  { access, signatures, bodies }: Core,
  request: IncomingMessage,
): Promise<{ body: Buffer; user: User }> {
  if (await access.logins.admitsAnybody()) {
    checkOrigin(request, access.refusalOf(request.headers))
    return { body: await bodies.read(request), user: anybody }
  }
  try {
    // Signed requests need no check of the `Host` and `Origin` headers. That check keeps out malicious web pages, and
    // such a page cannot sign a request.
    const { user: accessKey, check } = signatures.read(request, Date.now())
    const body = await bodies.read(request)
    check(body)
    const user = access.userOf(accessKey, request.socket.remoteAddress ?? '')
    // The user was deleted while the body was being read, or may not connect from there.
    if (user === undefined) throw new SqsError('UnrecognizedClientException', 'The security token is invalid.')
    return { body, user }
  } catch (error) {
    const accessKey = /Credential=([^/%]*)/.exec(request.headers.authorization ?? request.url ?? '')?.[1]
    if (accessKey !== undefined && error instanceof SqsError && error.status === 403)
      access.logins.reportRefusal(accessKey, request.socket.remoteAddress ?? '', error.code)
    throw error
  }
}
