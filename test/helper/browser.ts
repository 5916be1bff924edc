/** The page in Chromium, as people see it. */
import { existsSync } from 'node:fs'
import { delimiter, join } from 'node:path'
import axe, { type RunOptions } from 'axe-core'
import { type Browser, type BrowserContextOptions, chromium, type Page } from 'playwright-core'
import type { TestTools } from './suite.ts'

/** The headless shell comes first, because it starts with much less CPU time. */
const names = ['chromium-headless-shell', 'chromium', 'chromium-browser', 'google-chrome']

/** Undefined where none is installed. */
export const executablePath = (process.env.PATH ?? '')
  .split(delimiter)
  .flatMap((folder) => names.map((name) => join(folder, name)))
  .find((path) => existsSync(path))

export async function startBrowser(use: TestTools['use']): Promise<Browser> {
  if (executablePath === undefined) throw new Error('chromium is not installed')
  return use(await chromium.launch({ executablePath, args: ['--no-sandbox'] }))
}

/** Opens a link in a browser of its own. Errors of the page end up in `wrong`. */
export async function visit(
  browser: Browser,
  link: string,
  wrong: string[],
  options: BrowserContextOptions = {},
): Promise<Page> {
  const page = await (await browser.newContext(options)).newPage()
  page.on('console', (message) => {
    if (message.type() === 'error') wrong.push(message.text())
  })
  page.on('pageerror', (error) => wrong.push(error.message))
  await page.goto(link)
  return page
}

/** What keeps people out, by all rules of axe or by these. */
export async function barriers(page: Page, rules?: string[]): Promise<string[]> {
  await page.evaluate(axe.source)
  const options: RunOptions = rules === undefined ? {} : { runOnly: { type: 'rule', values: rules } }
  const { violations } = await page.evaluate(
    (options) => (globalThis as unknown as { axe: typeof axe }).axe.run(options),
    options,
  )
  return violations
    .filter(({ impact }) => impact === 'serious' || impact === 'critical')
    .map(({ id, nodes }) => `${id}: ${nodes.map(({ html }) => html).join(' ')}`)
}
