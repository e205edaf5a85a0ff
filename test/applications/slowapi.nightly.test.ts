import { installPython, noPython, PYTHON_PACKAGE, pythonWith } from '../clients/python-package.ts'
import { example } from '../support/manual/page-examples.ts'
import { testApplication } from './harness.ts'

testApplication({
  name: 'slowapi with the storage',
  docs: 'docs/applications/python.md',
  source: 'test/applications/slowapi/app.py',
  prepare: (folder) => installPython(folder, PYTHON_PACKAGE, 'fastapi', 'uvicorn', 'slowapi'),
  command: (folder, port) => [
    ...pythonWith(folder),
    ...['-m', 'uvicorn', 'app:app', '--host', '127.0.0.1', '--port', `${port}`],
  ],
  // slowapi calls every storage synchronously.
  isAsync: false,
  rules: example('docs/applications/python.md', 'yaml', 'limits_from_request'),
  skip: noPython,
})
