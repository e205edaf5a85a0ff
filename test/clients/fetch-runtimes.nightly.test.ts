import { join } from 'node:path'
import { bunCommand, denoCommand } from './fetch-runtimes.ts'
import { playScenarios } from './play-scenarios.ts'

const player = join(import.meta.dirname, 'javascript-player.mjs')

playScenarios('weir/fetch on Bun', {
  lacks: ['own connections'],
  command: async () => [...(await bunCommand()), player, 'fetch'],
})

playScenarios('weir/fetch on Deno', {
  lacks: ['own connections'],
  command: async () => [...(await denoCommand()), '--allow-all', player, 'fetch'],
})
