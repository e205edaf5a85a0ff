import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { renameSync, writeFileSync } from 'node:fs'
import { open } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { WEIR_COMMAND, withoutOptions } from '../../../bench/harness/weir-process.ts'
import { EXIT_CODES } from '../../../src/base/terminal/exit-code.ts'
import { RULES } from '../../support/processes/real-cluster.ts'
import { folderOfTest } from '../../support/temporary-folder.ts'

test('a reload during the start does not end the node', async () => {
  const { folder } = folderOfTest()
  const rules = join(folder, 'rules.yaml')
  // The node is starting until somebody writes its rules into this pipe.
  execFileSync('mkfifo', [rules])
  const ports = ['--listen', '127.0.0.1:0', '--admin', '127.0.0.1:0', '--peer-listen', 'none']
  const node = spawn(
    process.execPath,
    [WEIR_COMMAND, 'serve', '--json', '--rules', rules, ...ports],
    {
      stdio: ['ignore', 'pipe', 'ignore'],
      env: withoutOptions(process.env),
    },
  )
  const exited = once(node, 'exit')
  const announced = once(node.stdout, 'data').then(() => 'announced')
  const pipe = await open(rules, 'w')
  node.kill('SIGHUP')
  // The reload reads an ordinary file.
  writeFileSync(`${rules}.new`, RULES)
  renameSync(`${rules}.new`, rules)
  await pipe.write(RULES)
  await pipe.close()
  expect(await Promise.race([announced, exited])).toBe('announced')
  node.kill('SIGTERM')
  expect(await exited).toEqual([EXIT_CODES.ok, null])
})
