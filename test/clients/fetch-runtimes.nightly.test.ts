import { join } from 'node:path'
import { runIn } from '../applications/install.ts'
import { temporaryFolder } from '../support/temporary-folder.ts'
import { playScenarios } from './play-scenarios.ts'

const player = join(import.meta.dirname, 'javascript-player.mjs')
const { folder, write } = temporaryFolder()

/** Installs a runtime from npm, and returns the path of its own program, which has no parent. */
async function install(name: string, version: string, printPath: string[]): Promise<string> {
  write('package.json', JSON.stringify({ allowScripts: { bun: true, deno: true } }))
  await runIn(folder, ['npm', 'install', '--no-audit', '--no-fund', `${name}@${version}`])
  const command = [join(folder, 'node_modules/.bin', name), ...printPath]
  return (await runIn(folder, command, { DENO_NO_UPDATE_CHECK: '1' })).trim()
}

playScenarios('weir/fetch on Bun', {
  lacks: ['own connections'],
  command: async () => [await install('bun', '1', ['-p', 'process.execPath']), player, 'fetch'],
})

playScenarios('weir/fetch on Deno', {
  lacks: ['own connections'],
  command: async () => {
    const deno = await install('deno', '2', ['eval', '-p', 'Deno.execPath()'])
    return [deno, 'run', '--quiet', '--no-lock', '--allow-all', player, 'fetch']
  },
})
