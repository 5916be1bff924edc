/**
 * Signs browsers in to the web console. A sign-in link contains a one-time code, which the browser exchanges for a
 * token. The code is in the link's fragment (after the `#`), so it appears in no request URL and in no access log.
 */
import { createHash, randomBytes } from 'node:crypto'
import { limits } from '../../base/limits.ts'

export class Sessions {
  /**
   * `#codes` holds the unused sign-in codes, and `#tokens` holds the issued tokens, oldest first. Both sets store only
   * hashes, so that the timing of a lookup reveals nothing about a secret.
   */
  readonly #codes = new Set<string>()
  readonly #tokens = new Set<string>()

  createCode(): string {
    return createSecret(this.#codes)
  }

  redeem(code: string): string | undefined {
    return this.#codes.delete(hashOf(code)) ? createSecret(this.#tokens) : undefined
  }

  hasToken(token: string): boolean {
    return this.#tokens.has(hashOf(token))
  }
}

function createSecret(hashes: Set<string>): string {
  const secret = randomBytes(24).toString('base64url')
  hashes.add(hashOf(secret))
  if (hashes.size > limits.apiSessionsMax) hashes.delete(hashes.keys().next().value as string)
  return secret
}

function hashOf(secret: string): string {
  return createHash('sha256').update(secret).digest('base64')
}

export function linkOf(sessions: Sessions): string {
  return `/#${sessions.createCode()}`
}
