import { expect, test } from 'vitest'
import { askOnStream } from './check-stream.ts'
import { releasesSince, samplesOf } from './samples.ts'

test.each(releasesSince('0.4.0'))(
  'a client of release %s gets the same lines on its stream',
  async (release) => {
    const { json, pathOf } = samplesOf(release)
    const [lines, results] = json<readonly [unknown[], unknown[]]>('check-stream.json')
    // The wording of a problem may change.
    const text = JSON.stringify(results, (name, value) => (name === 'detail' ? undefined : value))
    expect(await askOnStream(pathOf('rules.yaml'), lines)).toMatchObject(JSON.parse(text))
  },
)
