import { mkdir, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { accountFolder } from '../../node/cluster/secret/account.ts'

/** The browser gets a private file that leads to the login link, because other accounts can see its command line. */
export async function openInBrowser(link: string): Promise<boolean> {
  const folder = accountFolder()
  if (folder === undefined) return false
  const page = join(folder, '.console.html')
  try {
    await mkdir(folder, { recursive: true, mode: 0o700 })
    await rm(page, { force: true })
    const html = `<!doctype html><meta http-equiv="refresh" content="0;url=${link.replace(/[&"]/g, (char) => `&#${char.charCodeAt(0)};`)}">`
    await writeFile(page, html, { flag: 'wx', mode: 0o600 })
    await (await import('open')).default(page)
    return true
  } catch {
    // The commands also print the link, so the user can open it by hand.
    return false
  }
}
