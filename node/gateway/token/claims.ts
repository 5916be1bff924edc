/** Verifies JSON Web Tokens (RFC 7519), and says in words why one is refused. */
import { decodeJwt, errors, type JWTPayload } from 'jose'

const reasons: Readonly<Record<string, string>> = {
  iss: 'the token has another issuer',
  aud: 'the token has another audience',
  nbf: 'the token is not valid yet',
  ERR_JWT_EXPIRED: 'the token has expired',
  ERR_JWS_SIGNATURE_VERIFICATION_FAILED: 'the signature of the token is wrong',
  ERR_JOSE_ALG_NOT_ALLOWED: "the key does not fit the token's algorithm, or the token is not a signed one",
  ERR_JWKS_NO_MATCHING_KEY: "the provider has no key with the token's key id and algorithm",
}

/** Resolves with the claims, or with a text that says why the token is refused. */
export async function claimsOr(verify: () => Promise<{ payload: JWTPayload }>): Promise<JWTPayload | string> {
  try {
    return (await verify()).payload
  } catch (error) {
    if (error instanceof errors.JWTClaimValidationFailed)
      return reasons[error.claim] ?? `the token has no valid claim \`${error.claim}\``
    if (error instanceof errors.JOSEError) return reasons[error.code] ?? 'the token is not a signed JSON Web Token'
    return `the token cannot be verified: ${Object(error).message}`
  }
}

/** Returns the issuer that a token names, without a check. */
export function issuerIn(token: string): unknown {
  try {
    return decodeJwt(token).iss
  } catch {
    // The verification says what is wrong with the token.
    return undefined
  }
}
