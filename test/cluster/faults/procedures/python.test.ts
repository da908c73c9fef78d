/** Runs the Python examples of the manual on real nodes, while a node that they use is killed. */
import { expect, test } from "bun:test";
import { readPage } from "../../../support/markdown";
import { hasPrograms } from "../../../support/requirements";
import { type Cluster, withCluster } from "../../harness/cluster";

const EXAMPLES = [...readPage("docs/applications/python.md").matchAll(/```python\n(.*?)```/gs)]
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

const pythonTest = (title: string, script: string, expected: unknown) =>
  test.skipIf(!hasPrograms({ python3: "python3" }))(
    title,
    () =>
      withCluster({}, async (cluster) =>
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
  "two workers run each job once through a failover, and a restart resumes a claimed job",
  `
done = []
add(0)
call("POST", "/v1/txn", {"then": [{"move": "tasks/ready/", "to": "tasks/active/a/", "limit": 1}]})
for name in "ab":
    threading.Thread(target=work, args=(name, done.append), daemon=True).start()
for value in range(1, 10):
    if value == 5:
        kill()
    add(value)
while call("GET", "/v1/kv?prefix=tasks/")["items"]:
    time.sleep(0.05)
print(json.dumps(sorted(done)))`,
  [0, 1, 2, 3, 4, 5, 6, 7, 8, 9],
);

pythonTest(
  "a job wakes one of twenty idle workers",
  `
done, wakeups, plain_watch = threading.Semaphore(0), [], watch
def watch(prefix, after):
    for change in plain_watch(prefix, after):
        wakeups.append(change)
        yield change
for name in range(20):
    args = (name, lambda _: done.release(), claim_in_turn)
    threading.Thread(target=work, args=args, daemon=True).start()
for value in range(10):
    while len(call("GET", "/v1/kv?prefix=tasks/idle/")["items"]) < 20:
        time.sleep(0.05)
    add(value)
    done.acquire()
print(json.dumps(len(wakeups) <= 10))`,
  true,
);

pythonTest(
  "an idle worker survives the loss of its lease, and takes over from a dead one",
  `
done = []
dead = call("POST", "/v1/locks/tasks%2Fidle", {"ttl": "5m"})
def next_waiter():
    while not (waiting := call("GET", "/v1/locks/tasks%2Fidle")["waiting"]):
        time.sleep(0.05)
    return waiting[0]
threading.Thread(target=work, args=("a", done.append, claim_in_turn), daemon=True).start()
call("DELETE", "/v1/leases/" + next_waiter()["lease"])
add("first")
next_waiter()
add("second")
call("DELETE", "/v1/leases/" + dead["lease"])
while len(done) < 2:
    time.sleep(0.05)
print(json.dumps(done))`,
  ["first", "second"],
);

pythonTest(
  "an idle worker revokes its lease on SIGTERM",
  `
def terminate():
    while not call("GET", "/v1/kv?prefix=tasks/idle/")["items"]:
        time.sleep(0.05)
    os.kill(os.getpid(), signal.SIGTERM)
threading.Thread(target=terminate).start()
with suppress(SystemExit):
    work("a", print, claim_in_turn)
print(json.dumps(call("GET", "/v1/leases")["items"]))`,
  [],
);

pythonTest(
  "an idle worker whose lock request fails watches without the lock",
  `
done, failed, plain_call = [], threading.Event(), call
def call(method, path, *args, **options):
    if not path.startswith("/v1/locks/"):
        return plain_call(method, path, *args, **options)
    failed.set()
    raise OutcomeUnknown("key")
threading.Thread(target=work, args=("a", done.append, claim_in_turn), daemon=True).start()
failed.wait()
add("job")
while not done:
    time.sleep(0.05)
print(json.dumps(done))`,
  ["job"],
);
