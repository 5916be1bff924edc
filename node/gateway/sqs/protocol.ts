/** The interface that the JSON and the Query protocol implement. */
import type { IncomingHttpHeaders } from 'node:http'
import type { SqsError } from './error.ts'
import type { Input } from './input.ts'

export interface Asked {
  action: string
  input: Input
}

export interface Protocol {
  readonly contentType: string
  /** Throws `SqsError` for a malformed request. `url`: the path of the request, with its query string. */
  read(body: Buffer, headers: IncomingHttpHeaders, url: string): Asked
  write(action: string, result: object, requestId: string): string
  writeError(error: SqsError, requestId: string): string
}
