/**
 * Serves the web console. When the peer runs from a git clone, the first request builds the console, so that the
 * console always matches its source code.
 */
import { execFile } from 'node:child_process'
import { existsSync } from 'node:fs'
import { mkdtemp, readdir, readFile, rm } from 'node:fs/promises'
import { createRequire } from 'node:module'
import { tmpdir } from 'node:os'
import { dirname, extname, join } from 'node:path'
import { promisify } from 'node:util'
import type { FastifyInstance } from 'fastify'
import { GrapevineError } from '../../base/errors.ts'

const folder = join(import.meta.dirname, '../page')
const types: Record<string, string> = {
  '.html': 'text/html; charset=utf-8',
  '.js': 'text/javascript; charset=utf-8',
  '.css': 'text/css; charset=utf-8',
  '.svg': 'image/svg+xml',
}

type Files = ReadonlyMap<string, Uint8Array>

let files: Promise<Files> | undefined

/**
 * Adds the routes for the console's static files. These routes need no token, because the files contain no secrets. The
 * console fetches all data through routes that do need a token.
 */
export function pageRoutes(app: FastifyInstance): void {
  const config = { needs: 'nothing' } as const
  app.get('/', { config }, async (_request, reply) => reply.type(typeOf('.html')).send(await fileAt('index.html')))
  app.get<{ Params: { name: string } }>('/assets/:name', { config }, async ({ params: { name } }, reply) => {
    const bytes = await fileAt(`assets/${name}`)
    // Browsers may cache the file indefinitely, because its name contains a hash of its content.
    return reply
      .header('cache-control', 'public, max-age=31536000, immutable')
      .type(typeOf(extname(name)))
      .send(bytes)
  })
}

function typeOf(extension: string): string {
  return types[extension] ?? 'application/octet-stream'
}

async function fileAt(path: string): Promise<Uint8Array> {
  const bytes = (await pageFiles()).get(path)
  if (bytes === undefined) throw new GrapevineError('ApiFailed', `there is no ${path} here`, { status: 404 })
  return bytes
}

export function pageFiles(): Promise<Files> {
  files ??= existsSync(join(folder, 'main.tsx')) ? build() : filesIn(folder)
  // After a failure, the next request tries again.
  files.catch(() => {
    files = undefined
  })
  return files
}

export async function filesIn(from: string): Promise<Files> {
  const names = await readdir(from, { recursive: true, withFileTypes: true })
  const found = names.filter((each) => each.isFile()).map((each) => join(each.parentPath, each.name))
  const nameOf = (path: string) => path.slice(from.length + 1).replaceAll('\\', '/')
  return new Map(await Promise.all(found.map(async (path) => [nameOf(path), await readFile(path)] as const)))
}

/** Builds in a child process, so that the memory of the build does not stay in the peer's process. */
async function build(): Promise<Files> {
  const to = await mkdtemp(join(tmpdir(), 'grapevine-page-'))
  try {
    const vite = join(dirname(createRequire(import.meta.url).resolve('vite/package.json')), 'bin/vite.js')
    await promisify(execFile)(process.execPath, [vite, 'build', folder, '--outDir', to])
    return await filesIn(to)
  } finally {
    await rm(to, { recursive: true, force: true })
  }
}
