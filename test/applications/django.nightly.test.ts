import { expect, test } from 'vitest'
import { parse } from 'yaml'
import { installPython, noPython, PYTHON_PACKAGE, pythonWith } from '../clients/python-package.ts'
import { nodesToClose } from '../support/in-process/nodes-to-close.ts'
import { example } from '../support/manual/page-examples.ts'
import { PATIENCE_MS } from '../support/patience.ts'
import { folderOfTest } from '../support/temporary-folder.ts'
import { testApplication } from './harness.ts'
import { runIn } from './install.ts'

const page = 'docs/applications/django.md'
const PACKAGE = `${PYTHON_PACKAGE}[rest-framework]`
const nodes = nodesToClose()

testApplication({
  name: 'Django REST Framework under gunicorn, preloaded and with four workers',
  docs: page,
  source: 'test/applications/django/app.py',
  prepare: (folder) => installPython(folder, PACKAGE, 'gunicorn>=27'),
  command: (folder, port) => [
    ...pythonWith(folder),
    ...['-m', 'gunicorn', 'app:application', '--preload', '--no-control-socket'],
    ...['--workers', '4', '--bind', `127.0.0.1:${port}`],
  ],
  isAsync: false,
  skip: noPython,
})

test('the views of the page sell plans, and count only failed logins', async ({ skip }) => {
  skip(noPython !== undefined, noPython)
  const { folder } = folderOfTest()
  await installPython(folder, PACKAGE)
  const rules = parse(example('docs/tasks/plans.md', 'yaml'))
  rules.rules.push({ name: 'login', limits: [{ rate: '2/d' }] })
  const url = await (await nodes.create({ rules })).listen('127.0.0.1:0')
  const program = `
import django, types
from django.conf import settings
settings.configure(
    ROOT_URLCONF="__main__", ALLOWED_HOSTS=["*"], SECRET_KEY="test",
    INSTALLED_APPS=["django.contrib.auth", "django.contrib.contenttypes"],
    WEIR={"url": "${url}", "on_failure": "closed", "deadline_ms": ${PATIENCE_MS}},
)
django.setup()
from django.http import HttpResponse
from django.urls import path
from rest_framework.decorators import *
from rest_framework.permissions import IsAuthenticated
from rest_framework.response import Response
from rest_framework.test import APIClient
authenticate = lambda username, password: password == "right"
async def is_valid(code): return code == "right"
${example(page, 'python', 'def report')}
${example(page, 'python', 'def redeem')}
urlpatterns = [path(view_name, globals()[view_name]) for view_name in ("report", "login", "redeem")]
tries = ["right"] * 3 + ["wrong"] * 2 + ["right"]
client = APIClient()
print(*(client.post("/login", {"username": "ada", "password": one}).status_code for one in tries))
print(*(client.get("/redeem", {"code": one}).status_code for one in tries))
client.force_authenticate(types.SimpleNamespace(pk=7, plan="pro", is_authenticated=True))
reply = client.get("/report")
print(reply.json()["100000/month"], "q=100000" in reply["RateLimit-Policy"])
settings.MIDDLEWARE = ["__main__.site_limit"]
print(*("RateLimit" in APIClient().get(one) for one in ("/other", "/health")))`
  expect((await runIn(folder, [...pythonWith(folder), '-c', program])).split('\n')).toEqual([
    '204 204 204 401 401 429',
    '204 204 204 403 403 429',
    '1 True',
    'True False',
    '',
  ])
})
