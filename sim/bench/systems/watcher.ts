/** Keeps a peer's web console open in a browser until the parent process disconnects. Arguments: browser path, URL. */

import { chromium } from 'playwright-core'
import { background } from '../../background.ts'

const [executablePath = '', link = ''] = process.argv.slice(2)
const browser = await chromium.launch({ executablePath, args: ['--no-sandbox'] })
process.once('disconnect', () => background(browser.close().then(() => process.exit())))
// Disable animations. They normally load only the viewer's machine, but here the peers run on that machine too.
const page = await browser.newPage({ reducedMotion: 'reduce' })
await page.goto(link)
await page.getByRole('navigation', { name: 'Views' }).getByRole('link', { name: 'peers' }).click()
await page.getByTestId('peers').waitFor()
process.send?.('shown')
