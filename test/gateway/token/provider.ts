/** A real OpenID Connect provider on loopback. Its clients get access tokens for their credentials. */
import { generateKeyPairSync, randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { createServer, type RequestListener } from 'node:http'
import { SignJWT } from 'jose'
import Provider from 'oidc-provider'

const audience = 'grapevine'
export const everything = ['configure', 'write', 'read'].map((right) => `${audience}.${right}:*/*`).join(' ')

const newKey = () => ({ kid: randomUUID(), ...generateKeyPairSync('rsa', { modulusLength: 2048 }) })

/** The client `app` has the secret `secret`, and its tokens have all permissions. */
export async function providerOf(use, { seconds = 600, rotations = 0 } = {}) {
  // Making a key can block a busy machine for longer than a short token lasts.
  const spareKeys = Array.from({ length: rotations }, newKey)
  let handle: RequestListener
  const state = { keys: [newKey()], isDown: false, fetches: 0, oddKeys: [] as unknown[] }
  const server = createServer((request, response) => {
    if (state.isDown) return request.socket.destroy()
    state.fetches += Number(request.url === '/jwks')
    if (request.url !== '/jwks' || state.oddKeys.length === 0) return handle(request, response)
    const keys = state.keys.map(({ kid, publicKey }) => ({ kid, ...publicKey.export({ format: 'jwk' }) }))
    response.end(JSON.stringify({ keys: [...state.oddKeys, ...keys] }))
  }).listen(0, '127.0.0.1')
  // Otherwise a request can meet the closing of an idle connection.
  server.keepAliveTimeout = 0
  await once(server, 'listening')
  use(() => void server.close().closeAllConnections())
  const issuer = `http://127.0.0.1:${server.address().port}`
  const start = () => {
    const client = { client_id: 'app', client_secret: 'secret', redirect_uris: [], response_types: [] }
    const resourceIndicators = {
      defaultResource: () => 'urn:grapevine',
      getResourceServerInfo: () => ({ audience, scope: everything, accessTokenFormat: 'jwt' }),
    }
    handle = new Provider(issuer, {
      // These tokens are not stored, and the default adapter prints a warning.
      adapter: class {
        async find() {}
      },
      clients: [{ ...client, grant_types: ['client_credentials'] }],
      features: { clientCredentials: { enabled: true }, devInteractions: { enabled: false }, resourceIndicators },
      jwks: { keys: state.keys.map(({ kid, privateKey }) => ({ kid, ...privateKey.export({ format: 'jwk' }) })) },
      ttl: { ClientCredentials: seconds },
    }).callback()
  }
  start()
  return Object.assign(state, {
    issuer,
    oidc: { issuer, audience },
    /** Signs with a new key from now on. */
    rotate({ keepsOld = true } = {}) {
      state.keys = [spareKeys.pop() ?? newKey(), ...(keepsOld ? state.keys : [])]
      start()
    },
    async token() {
      const response = await fetch(`${issuer}/token`, {
        method: 'POST',
        headers: { authorization: `Basic ${btoa('app:secret')}` },
        body: new URLSearchParams({ grant_type: 'client_credentials', scope: everything }),
      })
      return (await response.json()).access_token
    },
    /** Makes the tokens that the provider would not issue. */
    sign(claims = {}, { alg = 'RS256', kid = state.keys[0].kid, key = state.keys[0].privateKey } = {}) {
      const usual = { iss: issuer, aud: audience, sub: 'app', scope: everything, exp: Date.now() / 1_000 + seconds }
      return new SignJWT({ ...usual, ...claims }).setProtectedHeader({ alg, kid }).sign(key)
    },
  })
}
