import { execFileSync } from 'node:child_process'
import { readFileSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { folderOfTest } from '../support/temporary-folder.ts'
import { readRepositoryFile } from './read-file.ts'

const onLinux = test.runIf(process.platform === 'linux')

/** Runs the script of the packages in a folder, without its commands that change the system. */
function install(folder: string): void {
  const script = readRepositoryFile('deploy/packages/installed.sh')
    .replaceAll('/etc/weir', folder)
    .replace(/systemd-sysusers|systemctl|chown|weir keygen/g, 'true')
  execFileSync('sh', ['-c', script])
}

onLinux('an installation has a private access token, which an update keeps', () => {
  const { folder } = folderOfTest()
  const file = join(folder, 'data.token')
  install(folder)
  const token = readFileSync(file, 'utf8')
  expect(token).toMatch(/^[\da-f]{64}\n$/)
  expect(statSync(file).mode & 0o777).toBe(0o600)
  install(folder)
  expect(readFileSync(file, 'utf8')).toBe(token)
})
