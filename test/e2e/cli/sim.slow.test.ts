import { spawnSync } from 'node:child_process'
import { expect, test } from 'vitest'
import { WEIR_COMMAND } from '../../../bench/harness/weir-process.ts'

function run(...words: string[]) {
  const { status, stdout, stderr } = spawnSync(process.execPath, [WEIR_COMMAND, ...words], {
    encoding: 'utf8',
  })
  return { status, stdout, stderr }
}

test('the simulator is a part of the command that ships', () => {
  const { status, stdout } = run('sim', 'list')
  expect(status).toBe(0)
  expect(stdout).toContain('phase-locked-kill')
  expect(run('sim', 'phase-lock-kill')).toEqual({
    status: 2,
    stdout: '',
    stderr:
      'weir sim: there is no study, scenario or command "phase-lock-kill" (did you mean "phase-locked-kill"?)\n',
  })
})
