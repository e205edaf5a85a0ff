import { afterAll, describe, expect, test } from 'vitest'
import { PlantedTree, type Sources } from './planted-tree.ts'

// Core and edge as the compiler sees them: a small tree of legal files, then the same tree with a
// violation in every line of its planted files.

const legal: Sources = {
  'crdt/count.ts': 'export type Count = number',
  'cluster/gossip/message.ts': "export type { Count as Message } from '../../crdt/count.ts'",
  'cluster/libp2p/transport.ts': `import { createServer } from 'node:net'
    import type { Message } from '../gossip/message.ts'
    export const send = (_: Message) => createServer()`,
  'src/core/limiter/policy.ts': "export type { Count as Limit } from '../../../crdt/count.ts'",
  'src/core/node/node.ts': `import type { Message } from '../../../cluster/gossip/message.ts'
    import type { Limit } from '../limiter/policy.ts'
    export type Node = Message & Limit`,
  'src/control/rollouts/trial/trial.ts':
    "export type { Limit as Trial } from '../../../core/limiter/policy.ts'",
  'src/base/release.ts': "export { hostname } from 'node:os'",
  'src/base/terminal/output.ts':
    'export const print = (text: string) => process.stdout.write(text)',
  'src/runtime/driver.ts': `import { send } from '../../cluster/libp2p/transport.ts'
    import type { Node } from '../core/node/node.ts'
    export const start = (node: Node) => setTimeout(() => send(node), Date.now())`,
  'src/protocols/http/data-server.ts': "export { start } from '../../runtime/driver.ts'",
  'src/cli/commands/sim.ts': "export { seed } from '../../../sim/command/program.ts'",
  'sim/engine/simulation.ts': "export type { Node } from '../../src/core/node/node.ts'",
  'sim/report/page.ts': "export { writeFile } from 'node:fs/promises'",
  'sim/command/program.ts': `import type { Node } from '../engine/simulation.ts'
    export const seed: Node = Number(process.argv[2])`,
  'bench/load/workload.ts': "export { start } from '../../src/runtime/driver.ts'",
  'test/support/fixtures.ts': 'export const seed = 1',
  'ui/main.ts': `import type { start } from '../src/runtime/driver.ts'
    export const show = (result: ReturnType<typeof start>) => document.body.append(String(result))`,
  'src/edge-1.ts': 'export const edge = 1',
  'src/edge-2.ts': 'export const edge = 2',
  'src/edge-3.ts': 'export const edge = 3',
  'src/edge-4.ts': 'export const edge = 4',
  'src/edge-5.ts': 'export const edge = 5',
}

// The file is not of this project. Said once for each such file, so every line plants another one.
const foreign = 'TS6307'
const unknownName = /^TS(2304|2552|2580|2584|2591)$/
const unknownModule = /^TS(2307|2580|2591)$/

/** By file: one violation a line, with the compiler's code for it. */
const planted: Readonly<
  Record<string, readonly (readonly [source: string, code: string | RegExp])[]>
> = {
  'crdt/planted.ts': [
    ["import { readFileSync } from 'node:fs'", unknownModule],
    ['setTimeout(readFileSync, 1)', unknownName],
    ['export const clock = performance.now()', unknownName],
    ['export const id = process.pid', unknownName],
    ["console.log('x')", unknownName],
    ["export const bytes = Buffer.from('x')", unknownName],
    ["export const asked = fetch('x')", unknownName],
    ['export const first: number = [1, 2][id]', 'TS2322'],
    ['export const exact: { key?: string } = { key: undefined }', 'TS2375'],
    ['export enum Colour { Core, Edge }', 'TS1294'],
    ['export class Shape { constructor(readonly size: number) {} }', 'TS1294'],
  ],
  'cluster/gossip/planted.ts': [
    ["export { send } from '../libp2p/transport.ts'", foreign],
    ["export { edge } from '../../src/edge-1.ts'", foreign],
    ["export type { Limit } from '../../src/core/limiter/policy.ts'", foreign],
    ["export { createServer } from 'node:net'", unknownModule],
  ],
  'cluster/libp2p/planted.ts': [
    ["export type { Node } from '../../src/core/node/node.ts'", foreign],
  ],
  'src/core/limiter/planted.ts': [
    ["export { edge } from '../../edge-2.ts'", foreign],
    ["export type { Message } from '../../../cluster/gossip/message.ts'", foreign],
    ["export { createHash } from 'node:crypto'", unknownModule],
  ],
  'src/core/node/planted.ts': [
    ["export { edge } from '../../edge-3.ts'", foreign],
    ["export { createHash } from 'node:crypto'", unknownModule],
  ],
  'src/control/rollouts/trial/planted.ts': [
    ["export { edge } from '../../../edge-5.ts'", foreign],
    ["export { createHash } from 'node:crypto'", unknownModule],
  ],
  'sim/engine/planted.ts': [
    ["export { edge } from '../../src/edge-4.ts'", foreign],
    ["export { writeFile } from '../report/page.ts'", foreign],
    ["export { seed } from '../command/program.ts'", foreign],
    ["export { readFileSync } from 'node:fs'", unknownModule],
  ],
  'sim/command/planted.ts': [["export { start } from '../../src/runtime/driver.ts'", foreign]],
  'src/planted.ts': [
    ["export { seed } from '../test/support/fixtures.ts'", foreign],
    ["export { start } from '../bench/load/workload.ts'", foreign],
  ],
}

const legalTree = new PlantedTree(legal)
const brokenTree = new PlantedTree({ ...legal, ...plantedSources() })
afterAll(() => {
  legalTree.remove()
  brokenTree.remove()
})

function plantedSources(): Sources {
  const text = (lines: readonly (readonly [string, unknown])[]) => lines.map(([it]) => it)
  return Object.fromEntries(
    Object.entries(planted).map(([path, lines]) => [path, text(lines).join('\n')]),
  )
}

test('the legal tree compiles', () => {
  expect(legalTree.compile()).toEqual([])
})

describe('the compiler', () => {
  const diagnostics = brokenTree.compile()
  const rulesAt = (path: string, line: number) =>
    diagnostics.filter((found) => found.path === path && found.line === line).map((d) => d.rule)

  describe.each(Object.entries(planted))('in %s', (path, lines) => {
    test.each(lines.map(([source, code], index) => [source, code, index + 1] as const))(
      'refuses: %s',
      (_, code, line) => {
        const expected = typeof code === 'string' ? code : expect.stringMatching(code)
        expect(rulesAt(path, line)).toContainEqual(expected)
      },
    )
  })
})
