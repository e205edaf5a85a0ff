# The application of docs/tasks/plans.md with Flask, for the rules on that page.

import threading
import time

from flask import Flask, abort, request
from weir import Client
from weir.wsgi import RateLimitMiddleware

customers = {"key-1": {"id": "acme", "plan": "free", "since": "2026-01-31"}}
mailed = set()
app = Flask(__name__)

def customer(env):
    return customers.get(env.get("HTTP_X_API_KEY"))

def mail_once(to, period, text):
    if (to, period) not in mailed:
        print(f"To {to}: {text}", flush=True)
    mailed.add((to, period))

@app.before_request
def authenticate():
    request.customer = customer(request.environ) or abort(401)

# For Weir
client = Client(on_failure="open")

def plan_of(one):
    return {"plan": one["plan"], "since": str(one["since"] or "")}

app.wsgi_app = RateLimitMiddleware(
    app.wsgi_app, client, "api", key=lambda env: customer(env)["id"], descriptors=lambda env: plan_of(customer(env)),
    skip=lambda env: not customer(env) or env["PATH_INFO"] in ("/usage", "/upgrade"),
)

def usage_of(one):
    keys = client.usage("api", [one["id"]], descriptors=plan_of(one)).keys
    return keys[0].usage if keys else None

def warn():
    for one in customers.values():
        for quota in usage_of(one) or []:
            if quota.rate.endswith("/month") and quota.used >= quota.limit * 0.8:
                mail_once(one["id"], quota.renews, f"{quota.used} of {quota.limit} used")

@app.get("/usage")
def usage():
    return usage_of(request.customer) or abort(503)

# Your routes
@app.get("/api")
def api():
    return "hello"

@app.post("/upgrade")
def upgrade():
    request.customer["plan"] = "pro"  # After the payment.
    return "", 204

def schedule():
    while True:
        time.sleep(600)
        warn()

threading.Thread(target=schedule, daemon=True).start()
