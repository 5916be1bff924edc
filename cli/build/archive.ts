import { createWriteStream, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { join, relative } from 'node:path'
import { pipeline } from 'node:stream/promises'
import { createGzip } from 'node:zlib'
import { zipSync } from 'fflate'
import { pack } from 'tar-stream'

/** Writes the files below `folder` as a `.zip` or a `.tar.gz`. They belong to root, and every user may read them. */
export async function writeArchive(folder: string, path: string): Promise<void> {
  const names = readdirSync(folder, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map(({ parentPath, name }) => relative(folder, join(parentPath, name)).replaceAll('\\', '/'))
    .sort()
  const contentOf = (name: string) => readFileSync(join(folder, name))
  if (path.endsWith('.zip'))
    return writeFileSync(path, zipSync(Object.fromEntries(names.map((name) => [name, contentOf(name)]))))
  const tar = pack()
  for (const name of names)
    tar.entry({ name, mode: statSync(join(folder, name)).mode & 0o100 ? 0o755 : 0o644 }, contentOf(name))
  tar.finalize()
  await pipeline(tar, createGzip(), createWriteStream(path))
}
