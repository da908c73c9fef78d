/** Runs the manual's examples for other languages on real nodes. Some kill a node that they use. */
import { expect, test } from "bun:test";
import { codeBlockOf, readPage } from "../../../support/markdown";
import { hasPrograms } from "../../../support/requirements";
import { type Cluster, withCluster } from "../../harness/cluster";

const QUEUE_PAGE = "docs/applications/queues/other-languages.md";
const EXAMPLES = ["docs/applications/python.md", QUEUE_PAGE]
  .flatMap((page) => [...readPage(page).matchAll(/```python\n(.*?)```/gs)])
  .map(([, code]) => code)
  .join("\n\n");

/** Runs `script` after the examples, and returns its output as JSON. `kill()` kills the leader. */
async function runPython(cluster: Cluster, script: string): Promise<unknown> {
  const leader = await cluster.leader();
  const endpoints = [leader, ...cluster.others(leader)].map((node) => `127.0.0.1:${node.apiPort}`);
  const kill = `def kill(): os.kill(${leader.pid}, 9)`;
  const crash = "threading.excepthook = lambda failure: os._exit(1)";
  const python = Bun.spawn(["python3", "-c", [EXAMPLES, kill, crash, script].join("\n")], {
    env: { ...process.env, BALSA_ENDPOINTS: endpoints.join(), no_proxy: "*" },
    stderr: "inherit",
    timeout: 90_000,
    killSignal: "SIGKILL",
  });
  return new Response(python.stdout).json();
}

const pythonTest = (title: string, script: string, expected: unknown, size = 3) =>
  test.skipIf(!hasPrograms({ python3: "python3" }))(
    title,
    () =>
      withCluster({ size }, async (cluster) =>
        expect(await runPython(cluster, script)).toEqual(expected),
      ),
    120_000,
  );

pythonTest(
  "a lock outlasts its TTL and a failover, and then passes to the waiter",
  `
saved = []
with lease(6) as (first, lost):
    call("POST", "/v1/locks/report", {"lease": first})
    waiter = threading.Thread(target=lambda: saved.append(save_report("second")))
    waiter.start()
    while not call("GET", "/v1/locks/report")["waiting"]:
        time.sleep(0.05)
    kill()
    time.sleep(8)
    during = [lost.is_set(), len(saved)]
waiter.join()
print(json.dumps([during, saved, call("GET", "/v1/kv/reports/latest")["value"]]))`,
  [[false, 0], [true], "second"],
);

pythonTest(
  "a write stays unknown through refused repeats, and is applied once",
  `
plain_send, failures = send, []
def send(*args):
    if not failures:
        return plain_send(*args)
    status = failures.pop(0)
    if status == "lost":
        plain_send(*args).close()
        raise ConnectionResetError()
    raise HTTPError("", status, "", {}, None)
def increment(key, *statuses):
    failures[:] = statuses
    txn = {"then": [{"increment": "n"}]}
    try:
        return call("POST", "/v1/txn", txn, key=key)["results"][0]["value"]
    except OutcomeUnknown as error:
        return error.args[0]
    except HTTPError as error:
        return error.code
key = increment(None, "lost", 403)
repeats = [increment(key, 507), increment(key, *[503] * 12)]
print(json.dumps([repeats == [key, key], increment(key), increment(None, 403), increment(None)]))`,
  [true, 1, 403, 2],
);

pythonTest(
  "a rate limit keeps its count through a failover",
  `
allowed = [is_allowed("ann", 3) for _ in range(2)]
kill()
print(json.dumps(allowed + [is_allowed(user, 3) for user in ("ann", "ann", "bob")]))`,
  [true, true, true, false, true],
);

pythonTest(
  "a watch yields every change once through a failover",
  `
changes = watch("app/", call("GET", "/v1/kv?prefix=app/")["revision"])
seen = []
for value in range(4):
    if value == 2:
        kill()
    call("PUT", "/v1/kv/app/" + quote("ü ?"), value)
    seen.append(next(changes)["value"])
print(json.dumps(seen))`,
  [0, 1, 2, 3],
);

pythonTest(
  "two workers run each job once through a failover, and take over an expired claim",
  `
done = []
add(0)
call("POST", "/v1/jobs/claim", {"queue": "tasks", "ttl": "1s"})
for _ in range(2):
    threading.Thread(target=work, args=(done.append,), daemon=True).start()
for value in range(1, 10):
    if value == 5:
        kill()
    add(value)
while call("GET", "/v1/kv?prefix=tasks/jobs/")["items"]:
    time.sleep(0.05)
print(json.dumps(sorted(done)))`,
  [0, 1, 2, 3, 4, 5, 6, 7, 8, 9],
);

pythonTest(
  "a worker continues after a job that raises, and after one that is canceled while it runs",
  `
done = threading.Event()
def handle(value):
    if value == "bad":
        raise ValueError("cannot decode \\udc80")
    if value == "canceled":
        call("POST", "/v1/txn", {"then": [{"cancel_job": {"queue": "tasks", "id": ids[1]}}]})
    else:
        done.set()
ids = [add(value) for value in ("bad", "canceled", "good")]
threading.Thread(target=work, args=(handle,), daemon=True).start()
done.wait()
print(json.dumps(call("GET", f"/v1/jobs?queue=tasks&id={ids[0]}")["items"][0]["error"]))`,
  "ValueError('cannot decode \\udc80')",
  1,
);

pythonTest(
  "a worker fails a job whose result cannot be sent, and continues",
  `
results = [float("nan"), time.time_ns() | 1, b"bytes", "\\udc80", list(range(400000))]
ids = [call("POST", "/v1/jobs", {"queue": "pages", "value": at})["id"] for at in range(5)]
process = lambda at: "good" if at == "last" else results[at]
threading.Thread(target=work_pages, args=(process,), daemon=True).start()
last = read_page("last")
jobs = [call("GET", f"/v1/jobs?queue=pages&id={one}")["items"][0] for one in ids]
print(json.dumps([last, [job["attempts"] > 0 for job in jobs]]))`,
  ["good", [true, true, true, true, true]],
  1,
);

pythonTest(
  "a producer gets the result of a second attempt, the error of a dead letter, and a cancel",
  `
def outcome(end):
    def finish():
        terms = {"queue": "pages", "ttl": "5m"}
        end(call("POST", "/v1/jobs/claim?wait=30s", terms, timeout=35)["job"])
    threading.Thread(target=finish).start()
    try:
        read_page("a")
    except (RuntimeError, LookupError) as error:
        return repr(error)
dead = outcome(lambda job: call(
    "POST", "/v1/jobs/fail", {"claim": job["claim"], "error": "gone", "dead": True}))
canceled = outcome(lambda job: call(
    "POST", "/v1/txn", {"then": [{"cancel_job": {"queue": "pages", "id": job["id"]}}]}))
attempts = []
def process(url):
    attempts.append(url)
    return {"length": len(url) // (len(attempts) - 1)}
threading.Thread(target=work_pages, args=(process,), daemon=True).start()
print(json.dumps([read_page("four"), attempts, dead, canceled]))`,
  [
    { length: 4 },
    ["four", "four"],
    "RuntimeError('gone')",
    "LookupError('the job was canceled, or is no longer kept')",
  ],
  1,
);

pythonTest(
  "a long job renews its claim, is released at a shutdown, and stops after a cancel",
  `
def claim():
    return call("POST", "/v1/jobs/claim", {"queue": "tasks", "ttl": "5m"})["job"]
def claim_version():
    return call("GET", "/v1/kv?prefix=tasks/workers/")["items"][0]["version"]
stopping, seen = threading.Event(), []
add("long")
seen.append(run_steps(claim(), [stopping.set, lambda: seen.append("too late")], stopping))
stopping.clear()
job = claim()
seen.append(job["attempt"])
seen.append(run_steps(job, [lambda: seen.append(claim_version())] * 2, stopping))
cancel = {"then": [{"cancel_job": {"queue": "tasks", "id": add("canceled")}}]}
try:
    steps = [lambda: call("POST", "/v1/txn", cancel), lambda: seen.append("too late")]
    run_steps(claim(), steps, stopping)
except ClaimLost:
    seen.append("lost")
print(json.dumps(seen))`,
  [{ state: "ready" }, 1, 1, 2, { state: "completed" }, "lost"],
  1,
);

test.skipIf(!hasPrograms({ curl: "curl" }))(
  "the curl commands for a job print what the manual shows",
  () =>
    withCluster({ size: 1 }, async (cluster) => {
      const { apiPort } = await cluster.leader();
      const script = codeBlockOf(QUEUE_PAGE, "sh").replace(":8081", `:${apiPort}`);
      const shell = Bun.spawn(["sh", "-c", script], { env: { ...process.env, no_proxy: "*" } });
      const normalize = (text: string) =>
        text.replaceAll("\n", "").replace(/(_at_ms|revision)":\d+/g, '$1":0');
      expect(normalize(await new Response(shell.stdout).text())).toBe(
        normalize(codeBlockOf(QUEUE_PAGE, "text")),
      );
    }),
  120_000,
);
