import type { CounterCopy, DemoState } from '../../src/cli/dev/demo-state.ts'
import { byId, element, setText } from '../dom/element.ts'
import { wholeNumber } from '../dom/numbers.ts'

/** One row for each node's copy of the G-Counter. Marks the counts that a merge will raise. */
export function showCounterTable({ nodes, cutOff, counter }: DemoState): void {
  byId('demo-counter').hidden = counter === null
  if (counter === null) return
  const { copies } = counter
  const names = nodes.map(({ name }) => name)
  // After restarts, a copy can also have a count of "former nodes".
  const columns = [...new Set([...names, ...copies.flatMap(({ counts }) => Object.keys(counts))])]
  const headings = [...columns.map((name) => `by ${name}`), 'Sum']
  setText(
    byId('demo-counter-head'),
    element('th', { scope: 'col' }, 'Allowed'),
    ...headings.map((text) => element('th', { scope: 'col', class: 'number' }, text)),
  )
  setText(byId('demo-copies'), ...names.map((name) => rowOf(name, columns, copies)))

  const differ = copies.some((copy) => columns.some((name) => isBehind(copy, name, copies)))
  const verdict = byId('demo-agreement')
  verdict.classList.toggle('warn', differ)
  if (copies.length === 0) setText(verdict, 'Start the traffic to see the copies.')
  else if (!differ) setText(verdict, 'The copies are equal.')
  else if (cutOff.length > 0) setText(verdict, 'The copies differ: gossip cannot cross the split.')
  else setText(verdict, 'The copies differ until gossip arrives.')
}

function rowOf(holder: string, columns: readonly string[], copies: readonly CounterCopy[]) {
  const heading = element('th', { scope: 'row' }, `Copy on ${holder}`)
  const copy = copies.find(({ node }) => node === holder)
  if (copy === undefined)
    return element('tr', {}, heading, ...columns.map(() => cell('–')), cell('–'))
  const cells = columns.map((name) => {
    const count = wholeNumber(copy.counts[name] ?? 0)
    return cell(isBehind(copy, name, copies) ? element('mark', {}, count) : count)
  })
  const sum = Object.values(copy.counts).reduce((total, count) => total + count, 0)
  return element('tr', {}, heading, ...cells, cell(wholeNumber(sum)))
}

function cell(content: Node | string) {
  return element('td', { class: 'number' }, content)
}

/** Whether another copy has a higher count of the node `name`. */
function isBehind(copy: CounterCopy, name: string, copies: readonly CounterCopy[]): boolean {
  return copies.some(({ counts }) => (counts[name] ?? 0) > (copy.counts[name] ?? 0))
}
