import { readdirSync } from 'node:fs'
import { extname } from 'node:path'
import { beforeAll, describe, expect, test } from 'vitest'
import { readHistory } from './history.ts'
import { releasesSince, samplesOf } from './samples.ts'
import { HISTORY_MS, HISTORY_URLS } from './scenario.ts'

// `history.json` has what the release itself answered when it had read these files.

/** Without those of the node that reads the files: they name its release. */
function storedEvents(answer: unknown): readonly object[] {
  const { events } = answer as { readonly events: readonly { readonly time: string }[] }
  return events.filter(({ time }) => Date.parse(time) < HISTORY_MS)
}

describe.each(releasesSince('0.3.0'))('with the files of release %s', (release) => {
  const { json, pathOf } = samplesOf(release)
  const released = json<readonly object[]>('history.json')
  let answers: readonly unknown[]
  beforeAll(async () => {
    answers = await readHistory(pathOf(''))
  })

  test('a node lists the events that it has recorded, and those that it has copied', () => {
    const events = storedEvents(answers[0])
    expect(events).toMatchObject(storedEvents(released[0]))
    expect(events).toContainEqual(
      expect.objectContaining({ text: `other runs release ${release}` }),
    )
  })

  test('there is usage by the hour and by the minute', () => {
    expect(readdirSync(pathOf('usage')).sort().map(extname)).toEqual(['.hours', '.minutes'])
    expect(answers[1]).toMatchObject({ used: 2 * 50, refused: 2 * 2 })
  })

  test.each(HISTORY_URLS.slice(1))('a node gives the same answer to %s', (url) => {
    const at = HISTORY_URLS.indexOf(url)
    expect(answers[at]).toMatchObject(released[at] as object)
  })
})

test.each(releasesSince('0.8.0'))(
  'a failure that release %s has stored names the node that has seen it',
  async (release) => {
    const [events] = await readHistory(samplesOf(release).pathOf(''))
    const failure = { text: 'lost has failed', seenBy: expect.stringMatching(/^(first|other)$/) }
    expect(storedEvents(events)).toContainEqual(expect.objectContaining(failure))
  },
)
