import { expect, test } from 'vitest'
import { withUnreachableNodes } from '../../../ui/cluster/events-view.ts'

test('a node that falls silent during a split is unreachable, and at other times it has failed', () => {
  const events = [
    ['failed', 'n1 has failed'],
    ['split', 'split'],
    ['failed', 'n2 has failed'],
    ['split_ended', 'healed'],
    ['failed', 'n3 has failed'],
  ].map(([type = '', text = '']) => ({ time: '', type, text }))
  expect(withUnreachableNodes(events).map(({ text }) => text)).toEqual([
    'n1 has failed',
    'split',
    'n2 is unreachable',
    'healed',
    'n3 has failed',
  ])
})
