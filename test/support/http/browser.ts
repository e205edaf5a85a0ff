import { existsSync } from 'node:fs'
import { type Browser, type BrowserContextOptions, chromium, type Page } from 'playwright-core'
import type { TestContext } from 'vitest'
import { onTestFinished } from 'vitest'

/** Where Debian, Fedora, Arch and macOS install Chromium or Chrome. */
const PLACES = [
  '/usr/bin/chromium',
  '/usr/bin/chromium-browser',
  '/usr/bin/google-chrome',
  '/Applications/Google Chrome.app/Contents/MacOS/Google Chrome',
]
const EXECUTABLE = PLACES.find((place) => existsSync(place))

/** Why tests with a browser are skipped. Undefined if there is one. */
export const NO_BROWSER =
  EXECUTABLE === undefined ? 'there is no Chromium: apt-get install chromium' : undefined

export function launchBrowser(args: readonly string[] = []): Promise<Browser> {
  // The sandbox does not work for root, as which containers run tests. Tests only open own pages.
  return chromium.launch({ executablePath: EXECUTABLE ?? '', args: ['--no-sandbox', ...args] })
}

/** A browser that closes when the test ends. Skips the test if there is none. */
export async function browserOfTest(
  skip: TestContext['skip'],
  args?: readonly string[],
): Promise<Browser> {
  skip(NO_BROWSER !== undefined, NO_BROWSER)
  const browser = await launchBrowser(args)
  onTestFinished(() => browser.close())
  return browser
}

/** A page, and everything that its browser complains about. */
export interface OpenedPage {
  readonly page: Page
  readonly complaints: readonly string[]
}

export async function openPage(
  browser: Browser,
  url: string,
  options: BrowserContextOptions = {},
): Promise<OpenedPage> {
  const page = await browser.newPage(options)
  const complaints: string[] = []
  page.on('console', (message) => {
    if (['error', 'warning'].includes(message.type())) complaints.push(message.text())
  })
  page.on('pageerror', (error) => complaints.push(error.message))
  page.on('request', (request) => {
    if (new URL(request.url()).origin !== new URL(url).origin) complaints.push(request.url())
  })
  await page.goto(url)
  return { page, complaints }
}
