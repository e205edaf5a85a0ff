import { join } from 'node:path'
import { runIn } from '../applications/install.ts'
import { temporaryFolder } from '../support/temporary-folder.ts'

const { folder, write } = temporaryFolder()

/** Installs a runtime from npm, and returns the path of its own program, which has no parent. */
async function install(name: string, version: string, printPath: string[]): Promise<string> {
  write('package.json', JSON.stringify({ allowScripts: { bun: true, deno: true } }))
  await runIn(folder, ['npm', 'install', '--no-audit', '--no-fund', `${name}@${version}`])
  const command = [join(folder, 'node_modules/.bin', name), ...printPath]
  return (await runIn(folder, command, { DENO_NO_UPDATE_CHECK: '1' })).trim()
}

/** The command that runs a file in Bun. */
export async function bunCommand(): Promise<string[]> {
  return [await install('bun', '1', ['-p', 'process.execPath'])]
}

/** The command that runs a file in Deno, without any permission. */
export async function denoCommand(): Promise<string[]> {
  const deno = await install('deno', '2', ['eval', '-p', 'Deno.execPath()'])
  return [deno, 'run', '--quiet', '--no-lock']
}
