/** The script of the report. `../script.ts` bundles it into the page. */
import { address, element } from './data.ts'
import { showSpread } from './spread.ts'
import { showStage } from './stage.ts'
import { showSummary } from './summary.ts'

const { dataset } = document.documentElement
dataset.theme = address.get('theme') ?? (matchMedia('(prefers-color-scheme: dark)').matches ? 'dark' : 'light')
element('theme').addEventListener('click', () => {
  dataset.theme = dataset.theme === 'dark' ? 'light' : 'dark'
})
showSummary()
showSpread()
showStage()
