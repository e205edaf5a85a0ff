import { onTestFinished } from 'vitest'
import { findProgram, freePort } from '../../../bench/harness/program.ts'
import { folderOfTest } from '../temporary-folder.ts'
import { Program } from './proxy-program.ts'

export const hasNginx = findProgram('nginx', '-v') === true

/** Starts nginx in front of `target` until the running test ends, and returns its URL. */
export async function startNginx(target: string, settings: string): Promise<string> {
  const { folder, write } = folderOfTest()
  const port = await freePort()
  const temporary = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi']
    .map((kind) => `${kind}_temp_path ${folder}/${kind};`)
    .join(' ')
  const config = write(
    'nginx.conf',
    `daemon off; master_process off; pid ${folder}/pid; error_log stderr crit;
    events {}
    http {
      ${temporary} access_log off; ${settings}
      server { listen 127.0.0.1:${port}; location / { proxy_pass ${target}; } }
    }`,
  )
  const nginx = new Program('nginx', ['-p', folder, '-e', 'stderr', '-c', config], folder)
  onTestFinished(() => nginx.stop())
  await nginx.listening(port)
  return `http://127.0.0.1:${port}`
}
