/** Opens the web console of a small cluster in a browser, for the tests of the console. */
import type { Page } from 'playwright-core'
import type { Peer } from '../../node/base/types.ts'
import { startGateway } from '../../node/gateway/http/server.ts'
import { executablePath, startBrowser, visit } from '../helper/browser.ts'
import { meshOf } from '../helper/mesh.ts'
import { type Suite, suite, type TestTools } from '../helper/suite.ts'

/** A suite whose tests are skipped if Chromium is not installed. */
export function browserSuite(title: string): Suite {
  const all = suite(title)
  const inBrowser = (part: Suite) => (name: string, act: (tools: TestTools) => unknown) => {
    if (executablePath === undefined) part.skip(name, 'chromium is not installed')
    else part(name, act, { deadlineMs: 180_000 })
  }
  return Object.assign(inBrowser(all), all, { release: inBrowser(all.release) })
}

export const wide = { width: 1_280, height: 900 }
const phone = { width: 390, height: 800 }
export const looks = [
  { colorScheme: 'light', viewport: wide },
  { colorScheme: 'dark', viewport: phone },
] as const
export const markup = '<img src=x onerror=alert(1)>'

interface Opened {
  peers: readonly Peer[]
  page: Page
  wrong: string[]
  /** Opens a view by its address. */
  go(view: string): Promise<void>
}

/** Opens the console of the first peer. Default: a new cluster of two peers. */
export async function open(
  { use }: TestTools,
  look: (typeof looks)[number] = looks[0],
  given?: readonly Peer[],
): Promise<Opened> {
  const peers = given ?? (await meshOf(use, 2))
  const gateway = use(await startGateway({ peer: peers[0] as Peer }))
  const wrong: string[] = []
  const page = await visit(await startBrowser(use), gateway.link(), wrong, look)
  page.on('dialog', (dialog) => wrong.push(`a dialog: ${dialog.message()}`))
  await page.getByRole('heading', { name: 'Overview' }).waitFor()
  const go = (view: string) =>
    page.evaluate((hash) => {
      location.hash = hash
    }, `#/${view}`)
  return { peers, page, wrong, go }
}

export const button = (page: Page, name: string | RegExp) => page.getByRole('button', { name, exact: true })
export const said = (page: Page, text: string) => page.getByRole('status').filter({ hasText: text }).waitFor()
export const rowOf = (page: Page, table: string, text: string | RegExp) =>
  page.getByRole('table', { name: table, exact: true }).getByRole('row').filter({ hasText: text })

/** Opens a dialog, fills its fields by their labels, and confirms it. */
export async function ask(
  page: Page,
  opener: string,
  verb: string,
  fields: Record<string, string> = {},
): Promise<void> {
  await button(page, opener).click()
  const dialog = page.getByRole('dialog')
  for (const [label, value] of Object.entries(fields)) {
    const field = dialog.getByLabel(new RegExp(`^${label}`))
    const isSelect = await field.evaluate(({ tagName }) => tagName === 'SELECT')
    await (isSelect ? field.selectOption(value) : field.fill(value))
  }
  await dialog.getByRole('button', { name: verb, exact: true }).click()
  await dialog.waitFor({ state: 'detached' })
}

export async function signIn(page: Page, user: string, password = user): Promise<void> {
  await page.getByLabel('User').fill(user)
  await page.getByLabel('Password').fill(password)
  await button(page, 'Sign in').click()
}
