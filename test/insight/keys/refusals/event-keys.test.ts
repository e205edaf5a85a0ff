import { expect, test } from 'vitest'
import { withKeyTexts } from '../../../../src/insight/keys/refusals/event-keys.ts'

const sources = {
  keysOf: async (rule: string) => (rule === 'api' ? ['$& lately'] : []),
  storedKey: (hash: string) => (hash === 'stored.hash' ? 'acme' : undefined),
  hashOf: (rule: string, key: string) => `${rule}.${key.length}`,
}

test.each([
  ['refused', 'key api.9 of rule api is refused', 'key $& lately of rule api is refused'],
  ['refused_ended', 'key stored.hash of rule web is not', 'key acme of rule web is not'],
  ['refused', 'key api.1 of rule api is refused', 'key api.1 of rule api is refused'],
  ['refused', 'rule api is refused', 'rule api is refused'],
  ['limits', 'key api.9 of rule api', 'key api.9 of rule api'],
])('the event %s "%s" is shown as "%s"', async (type, text, shown) => {
  const event = { time: '2027-01-01T00:00:00.000Z', type, text }
  expect(await withKeyTexts([event], sources)).toEqual([{ ...event, text: shown }])
})
