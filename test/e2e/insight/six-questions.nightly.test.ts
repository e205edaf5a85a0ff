import { join } from 'node:path'
import type { Browser, Page } from 'playwright-core'
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest'
import { run } from '../../../src/cli/program.ts'
import { RecordedTerminal } from '../../cli/recorded-terminal.ts'
import { launchBrowser, NO_BROWSER, openPage } from '../../support/http/browser.ts'
import { mainCases } from '../../support/main-cases.ts'
import { PATIENCE_MS } from '../../support/patience.ts'
import { RealCluster } from '../../support/processes/real-cluster.ts'
import { endNode } from '../../support/processes/real-node.ts'

// The table in docs/operation/who-is-limited.md. With PICTURES=FOLDER, the test stores a picture of each page.

const KEY = ['--rule', 'slow', '--key', 'acme']

interface Question {
  readonly question: string
  /** Where the page answers it. */
  readonly place: string
  readonly onPage: RegExp
  readonly command: readonly string[]
  readonly printed: RegExp
}

const QUESTIONS: readonly Question[] = [
  {
    question: 'healthy?',
    place: '#headline.bad',
    onPage: /^\d+ of \d+ nodes running/,
    command: ['doctor'],
    printed: /FAIL.*n2/,
  },
  {
    question: 'who is refused?',
    place: '#top-keys',
    onPage: /^acme$/,
    command: ['top'],
    printed: /slow +acme +\d+/,
  },
  {
    question: 'why?',
    place: '#key-result',
    onPage: /at run time.*plan has ended/,
    command: ['explain', ...KEY],
    printed: /plan has ended/,
  },
  {
    question: 'since when?',
    place: '#key-result',
    onPage: /Refused \d+ checks in the last 5 minutes, without n2\. Refusals began \d/,
    command: ['explain', ...KEY],
    printed: /since 20\d\d-/,
  },
  {
    question: 'what changed?',
    place: '#events',
    onPage: /has set key acme of rule slow to 5\/h/,
    command: ['events'],
    printed: /has set key acme of rule slow to 5\/h/,
  },
  {
    question: 'what now?',
    place: '#problems',
    onPage: /weir cluster forget/,
    command: ['doctor'],
    printed: /weir cluster forget/,
  },
  {
    question: 'how much has it used?',
    place: '#key-result',
    onPage: /^Stored for the last 24 hours, .*: 5 tokens used/,
    command: ['usage', ...KEY, '--since', '24h'],
    printed: /all +5 +[1-9]/,
  },
]

const SCREENS = [1440, 390].flatMap((width) => {
  return (['light', 'dark'] as const).map((colorScheme) => ({ width, colorScheme }))
})

const CLUSTERS = [
  { count: 5, flags: [] },
  // After a join, all nodes gossip in each round. At 500 ms, twenty need more than two cores.
  { count: 20, flags: ['--gossip-interval-ms', '2000'] },
]

describe.each(mainCases(1, CLUSTERS))(
  '$count nodes, of which one has failed',
  ({ count, flags }) => {
    const cluster = new RealCluster()
    let browser: Browser | undefined

    async function weir(...words: readonly string[]): Promise<string> {
      const terminal = new RecordedTerminal()
      const { url, admin } = cluster.named('n1')
      await run(
        [...words, ...(words[0] === 'explain' ? ['--url', url] : ['--admin', admin])],
        terminal,
      )
      return [...terminal.printed, ...terminal.errors].join('\n')
    }

    /** Returns how many were refused. An overloaded node answers 503 instead. */
    async function send(key: string, checks: number): Promise<number> {
      let refused = 0
      for (let sent = 0; sent < checks; sent++) {
        const answer = await fetch(`${cluster.named('n1').url}/v1/gate?rule=slow&key=${key}`)
        await answer.arrayBuffer()
        if (answer.status === 429) refused += 1
      }
      return refused
    }

    beforeAll(async () => {
      await cluster.prepare()
      for (let number = 1; number <= count; number++) {
        const name = `n${number}`
        await cluster.launch(name, cluster.nodes[0]?.peer, [...cluster.dataFlags(name), ...flags])
      }
      // Twenty nodes that start keep two cores busy for a while.
      const expectHealth = async () => expect((await weir('doctor')).match(/FAIL.*/g)).toBeNull()
      await vi.waitFor(expectHealth, { timeout: 60_000, interval: 2_000 })
      await cluster.settled(count)
      await weir('limits', 'set', ...KEY, '--limits', '5/h', '--reason', 'plan has ended')
      const refused = await send('acme', 90)
      await send('globex', 70)
      await endNode(cluster.named('n2'), 'SIGKILL')
      // Usage is stored when its minute has ended.
      const sums = new RegExp(`all +5 +${refused}\n`)
      const expectSums = async () => expect(await weir('usage', ...KEY)).toMatch(sums)
      await vi.waitFor(expectSums, { timeout: 90_000, interval: 2_000 })
      if (NO_BROWSER === undefined) browser = await launchBrowser()
    }, 300_000)
    afterAll(async () => {
      await browser?.close()
      await cluster.stop()
    })

    test.each(QUESTIONS)('one command answers: $question', async ({ command, printed }) => {
      // With twenty nodes on two cores, one may be overloaded. It then says to retry in a second.
      await expect
        .poll(() => weir(...command), { interval: 1_000, timeout: PATIENCE_MS })
        .toMatch(printed)
    })

    test.for(SCREENS)(
      'the page answers all without a click: $width pixels, $colorScheme',
      async ({ width, colorScheme }, { skip }) => {
        if (browser === undefined) return skip(NO_BROWSER)
        const options = { colorScheme, viewport: { width, height: 844 } }
        const { page, complaints } = await openPage(browser, cluster.named('n1').admin, options)
        for (const question of QUESTIONS) await answerOn(page, question)
        const firstNode = await page.locator('#members tr').first().boundingBox()
        expect(firstNode?.y).toBeLessThan(options.viewport.height)
        expect(await page.evaluate('document.documentElement.scrollWidth')).toBe(width)
        const { PICTURES } = process.env
        const path = join(PICTURES ?? cluster.folder, `${count}-${width}-${colorScheme}.png`)
        await page.screenshot({ path, fullPage: true })

        await page.getByLabel('Time of events and usage').selectOption('last hour')
        await page.getByText(/Stored for the last hour, .*: 5 tokens used/).waitFor()
        expect(await page.locator('#usage-bars .refused').count()).toBe(1)
        expect(complaints).toEqual([])
        await page.close()
      },
    )
  },
)

function answerOn(page: Page, { place, onPage }: Question): Promise<void> {
  const text = page.getByText(onPage)
  const answer = page.locator(place).and(text).or(page.locator(place).locator(text))
  return answer.first().waitFor({ timeout: PATIENCE_MS })
}
