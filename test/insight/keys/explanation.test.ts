import { expect, test } from 'vitest'
import { explain } from '../../../src/insight/keys/explanation.ts'

type Arguments = Parameters<typeof explain>

test.each([[[300, 45_000]], [[45_000, 300]], [[300, null]]])(
  'a node with two identities was heard when the later one was: %j',
  (ages) => {
    const limits = [{ limit: '5/m', level: 2, counts: [{ node: 'n2', tokens: 2 }] }]
    const node = {
      book: { definitions: [], changeOf: () => undefined },
      inspect: () => ({ owners: ['n2'], limits }),
      cluster: () => ({ members: ages.map((heardMsAgo) => ({ name: 'n2', heardMsAgo })) }),
    } as unknown as Arguments[0]
    const answer = { rule: 'api', allowed: true } as Arguments[2]
    const { rules } = explain(node, { key: 'ann' }, answer)
    expect(rules[0]?.limits[0]?.nodes).toEqual([{ node: 'n2', tokens: 2, heardMsAgo: 300 }])
  },
)
