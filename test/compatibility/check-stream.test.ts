import { expect, test } from 'vitest'
import { askOnStream } from './check-stream.ts'
import { LAST_RELEASE, rulesFileOf, samplesOf } from './samples.ts'

test(`a client of release ${LAST_RELEASE} gets the same lines on its stream`, async () => {
  const { json } = samplesOf(LAST_RELEASE)
  const [lines, results] = json<readonly [unknown[], unknown[]]>('check-stream.json')
  // The wording of a problem may change.
  const text = JSON.stringify(results, (name, value) => (name === 'detail' ? undefined : value))
  expect(await askOnStream(rulesFileOf(LAST_RELEASE), lines)).toMatchObject(JSON.parse(text))
})
