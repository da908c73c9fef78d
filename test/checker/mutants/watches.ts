/** Bugs of watches: what etcd's own tests look for, and what its clients rely on. */
import { LocalStatus } from "../../../src/actors/status/local-status";
import { HistoryIndex } from "../../../src/actors/watches/history-index";
import type { Watches } from "../../../src/actors/watches/watches";
import { WatchedKeys } from "../../../src/api/etcd/watched-keys";
import type { Calls } from "../../../src/client/calls/calls";
import { watch as readWatch, type WatchOptions } from "../../../src/client/keys/watch";
import { Namespace } from "../../../src/client/namespace";
import { Subscription } from "../../../src/client/subscriptions/subscription";
import { RequestError } from "../../../src/model/errors";
import { textToKey } from "../../../src/model/key";
import { spanOfPrefix } from "../../../src/model/txn";
import { type Revision, revision } from "../../../src/model/types";
import type { Watch, WatchSink } from "../../../src/model/watch";
import type { SimulatedNode } from "../../../src/simulation/node/node";
import type { ChangeReader } from "../../../src/store/kv/change-reader";
import { inspect } from "../../support/inspect";
import { WATCHES } from "../check-names";
import { bootReplaying } from "../environment/slow-apply";
import { WatchCheck } from "../models/watch-check";
import { shareStreams } from "../workloads/shared-streams";
import { watchByRest } from "../workloads/watch-programs";
import type { WatcherOptions } from "../workloads/watchers";
import { leaveBehind } from "./lagging";
import { type Mutant, replace } from "./mutant";
import type { Script, Stage } from "./script";
import { compactHistory, put, remove, transact } from "./transacting";

interface Watching {
  readonly watches: Watches;
  readonly changes: ChangeReader;
  readonly present: () => Revision;
  readonly ran: () => void;
}

/** Changes each node's watches just before it starts. */
const watchesWith =
  (change: (watching: Watching) => void): NonNullable<Mutant["ports"]> =>
  (countCall) => ({
    changeActor(actor, projection) {
      const { watches } = inspect(actor);
      change({
        watches,
        changes: projection.changes,
        present: () => projection.revision,
        ran: countCall,
      });
    },
  });

/** Alters the messages that a node sends to watchers. */
const withWrappedSink = (
  wrap: (sink: WatchSink, watching: Watching) => WatchSink,
): NonNullable<Mutant["ports"]> =>
  watchesWith((watching) => {
    const { watches } = watching;
    const add = watches.add.bind(watches);
    watches.add = (request, next, sink) => add(request, next, wrap(sink, watching));
  });

const everything: WatcherOptions = {
  spans: [spanOfPrefix(textToKey(""))],
  from: null,
  wantsPrevious: true,
  room: 1_000_000,
  restMs: 1,
};

/** Starts a watch on a node, by default the leader, and waits until it is established. */
function watch({ kit, run }: Stage, options: Partial<WatcherOptions>, node?: SimulatedNode): void {
  const target = node ?? kit.leader();
  kit.until(() => run.past.isKeptOn(target));
  run.cluster.act(() => run.watchers.add(target, { ...everything, ...options }));
  kit.run(50);
}

const playing = (play: (stage: Stage) => void, setup: Script["setup"] = {}): Script => ({
  setup,
  seedsMax: 1,
  play,
});

/** Keeps writing while the watch of a REST client moves between shared streams. */
const movingWatch = playing((stage) => {
  const { kit, run } = stage;
  kit.until(() => kit.nodes.every((node) => run.past.isKeptOn(node)));
  const leader = kit.leader();
  const check = new WatchCheck(run, everything, "moving watcher");
  run.programs.start("watcher", (host) => {
    const client = shareStreams(run, host, () => run.programs.client(host, leader), 6);
    return watchByRest({ ...everything, run, host, check }, client);
  });
  for (let count = 0; count < 60; count++) {
    stage.write(leader, `${count}`);
    kit.run(1);
  }
  kit.run(50);
});
const caughtBy = [WATCHES] as const;

export const watchMutants: readonly Mutant[] = [
  {
    id: "progress-before-changes",
    bug: "Progress for a revision is sent before that revision's changes.",
    source: "etcd-io/etcd#15220",
    caughtBy,
    ports: withWrappedSink((sink, { ran: countCall }) => (message) => {
      if (message.kind !== "changes") return sink(message);
      countCall();
      sink({ kind: "progress", revision: message.revision });
      return sink(message);
    }),
    script: playing((stage) => {
      watch(stage, {});
      transact(stage, [put("text")]);
    }),
  },
  {
    id: "watch-skips-on-snapshot",
    bug: "A watch skips to the latest revision when its node installs a snapshot.",
    source: "etcd-io/etcd#15271",
    caughtBy,
    ports: watchesWith(({ present, ran: countCall, watches }) => {
      const add = watches.add.bind(watches);
      const onInstalled = watches.onInstalled.bind(watches);
      const restarts = new Set<() => void>();
      watches.add = (request, next, sink) => {
        const begin = (from: Revision): Watch => {
          const begun = add(request, from, sink);
          if (begun instanceof RequestError) throw begun;
          return begun;
        };
        let begun = begin(next);
        const restart = () => {
          begun.cancel();
          begun = begin(revision(present() + 1));
        };
        restarts.add(restart);
        const cancel = () => {
          restarts.delete(restart);
          begun.cancel();
        };
        const requestProgress = () => begun.requestProgress();
        return { resume: () => begun.resume(), requestProgress, cancel };
      };
      watches.onInstalled = () => {
        onInstalled();
        for (const restart of restarts) {
          countCall();
          restart();
        }
      };
    }),
    script: playing((stage) => {
      const { kit } = stage;
      watch(stage, {}, kit.others(kit.leader())[0]);
      leaveBehind(kit);
      kit.heal();
      kit.run(1500);
    }),
  },
  {
    id: "delete-at-compaction-lost",
    bug: "A delete at exactly the compaction revision is not sent.",
    source: "etcd-io/etcd#19179",
    caughtBy,
    ports: watchesWith(({ changes, ran: countCall }) => {
      const find = changes.find.bind(changes);
      changes.find = (from) => {
        const target = find(from);
        const isLost =
          target < changes.end &&
          changes.revisionAt(target) === changes.oldestRevision &&
          changes.read(target, { wantsPrevious: false }).item === null;
        if (isLost) countCall();
        return isLost ? target + 1 : target;
      };
    }),
    script: playing((stage) => {
      for (const step of [put("text"), remove]) transact(stage, [step]);
      compactHistory(stage);
      watch(stage, { from: stage.run.past.revisionAt(1) });
    }),
  },
  {
    id: "split-revision-looks-complete",
    bug: "A revision too large for one message is split into parts that appear complete.",
    source: "ours: a watch delivers each revision completely",
    caughtBy,
    ports: withWrappedSink((sink, { ran: countCall }) => (message) => {
      if (message.kind !== "changes" || !message.more) return sink(message);
      countCall();
      return sink({ ...message, more: false });
    }),
    script: playing(
      (stage) => {
        watch(stage, {});
        const keys = ["a", "b", "c", "d", "e"].map(textToKey);
        transact(
          stage,
          keys.map((key) => put("text", key)),
        );
      },
      { isCramped: true },
    ),
  },
  {
    id: "backpressure-drops-changes",
    bug: "Changes are dropped under backpressure.",
    source: "etcd-io/etcd#17529",
    caughtBy,
    ports: watchesWith(({ ran: countCall, watches }) => {
      const add = watches.add.bind(watches);
      watches.add = (request, next, sink) => {
        let hasFreeSpace = true;
        const begun = add(request, next, (message) => {
          if (hasFreeSpace) hasFreeSpace = sink(message);
          else countCall();
          return true;
        });
        if (begun instanceof RequestError) return begun;
        const resume = () => {
          hasFreeSpace = true;
        };
        return { ...begun, resume };
      };
    }),
    script: playing((stage) => {
      watch(stage, { room: 2, restMs: 700 });
      for (const text of ["1", "2", "3", "4"]) transact(stage, [put(text)]);
    }),
  },
  {
    id: "future-watch-starts-early",
    bug: "A watch that starts at a future revision receives earlier ones.",
    source: "etcd-io/etcd#20221",
    caughtBy,
    ports: watchesWith(({ present, ran: countCall, watches }) => {
      const add = watches.add.bind(watches);
      watches.add = (request, next, sink) => {
        if (next > present() + 1) countCall();
        return add(request, revision(Math.min(next, present() + 1)), sink);
      };
    }),
    script: playing((stage) => {
      transact(stage, [put("first")]);
      watch(stage, { from: revision(3) });
      for (const text of ["second", "third"]) transact(stage, [put(text)]);
    }),
  },
  {
    id: "previous-value-compacted",
    bug: "The previous value is missing at the compaction revision.",
    source: "ours: previous values that kube-apiserver requires",
    caughtBy,
    ports: watchesWith(({ changes, ran: countCall }) => {
      const read = changes.read.bind(changes);
      changes.read = (target, form) => {
        const change = read(target, form);
        if (changes.revisionAt(target) !== changes.oldestRevision) return change;
        countCall();
        return { ...change, previous: null };
      };
    }),
    script: playing((stage) => {
      for (const text of ["first", "second"]) transact(stage, [put(text)]);
      compactHistory(stage);
      watch(stage, { from: stage.run.past.revisionAt(1) });
    }),
  },
  {
    id: "idle-watch-canceled",
    bug: "A compaction cancels an up-to-date watch whose keys have not changed recently.",
    source: "ours: a watch that has kept up needs no history",
    caughtBy,
    ports: withWrappedSink((sink, { changes, ran: countCall, watches }) => {
      let lastRevision = 0;
      let hasEnded = false;
      const onApplied = watches.onEntryApplied.bind(watches);
      watches.onEntryApplied = () => {
        onApplied();
        const compactedRevision = changes.oldestRevision;
        if (hasEnded || lastRevision >= compactedRevision) return;
        countCall();
        hasEnded = true;
        sink({ kind: "end", reason: "compacted", compactedRevision });
      };
      return (message) => {
        if (message.kind !== "end") lastRevision = message.revision;
        return hasEnded || sink(message);
      };
    }),
    script: playing((stage) => {
      watch(stage, { spans: [{ key: textToKey("quiet"), end: null }] });
      for (const text of ["first", "second", "third"]) transact(stage, [put(text)]);
      compactHistory(stage);
      // Wait for the next progress notification.
      stage.kit.run(2000);
    }),
  },
  {
    id: "catch-up-skips-too-far",
    bug: "A watch that skips sorted blocks of the history also skips its next change.",
    source: "ours: watches that catch up share an index",
    caughtBy,
    patches: (countCall) => [
      replace<HistoryIndex["skipUnrelated"]>(
        HistoryIndex.prototype,
        "skipUnrelated",
        (skip) =>
          function (this: HistoryIndex, spans, start, end, ...rest) {
            const position = skip.call(this, spans, start, end, ...rest);
            if (position < start + 3 || position === end) return position;
            countCall();
            return position + 1;
          },
      ),
    ],
  },
  {
    id: "moved-watch-repeats",
    bug: "A watch that moves to another connection repeats what the old one has delivered.",
    source: "ours: both connections are open during a move",
    caughtBy,
    patches: (countCall) => [
      replace<Subscription["receive"]>(
        Subscription.prototype,
        "receive",
        (receive) =>
          function (this: Subscription, parts, last) {
            countCall();
            Object.assign(this, { position: null });
            receive.call(this, parts, last);
          },
      ),
    ],
    script: movingWatch,
  },
  {
    id: "watch-outlasts-abort",
    bug: "After its signal is aborted, a watch still yields the revisions that it has received.",
    source: "ours: a former leader kept working beside its successor",
    caughtBy,
    patches: (countCall) => [
      replace<(options: WatchOptions) => unknown>(
        Namespace.prototype,
        "watch",
        (original) =>
          function (this: { readonly calls: Calls }, options) {
            if (options.signal === undefined || options.initial)
              return original.call(this, options);
            countCall();
            return readWatch(this.calls.fork(), options);
          },
      ),
    ],
    script: {
      seedsMax: 5,
      play(stage) {
        for (const text of ["1", "2", "3", "4"]) transact(stage, [put(text)]);
        watch(stage, { via: "rest", from: revision(1), abortChance: 1 });
        stage.kit.run(2000);
      },
    },
  },
  {
    id: "present-watch-gets-replay",
    bug: "A watch of the present starts at the old revision of a node that replays its log.",
    source: "ours: etcd serves nothing until it has caught up",
    caughtBy,
    patches: (countCall) => [
      replace<() => boolean>(LocalStatus.prototype, "isStarting", () => () => {
        countCall();
        return false;
      }),
    ],
    script: playing((stage) => {
      const { kit, run } = stage;
      for (const text of ["1", "2", "3", "4"]) transact(stage, [put(text)]);
      const [node = kit.leader()] = kit.others(kit.leader());
      run.cluster.act(() => node.kill());
      bootReplaying(run.cluster, node);
      run.cluster.act(() => run.watchers.add(node, { ...everything, via: "etcd" }));
      kit.run(2000);
    }),
  },
  {
    id: "fragments-interleave",
    bug: "Each fragment is sent when it is ready, so other responses of the stream come between.",
    source: "ours: Go's client discards what comes between two fragments",
    caughtBy,
    patches: (countCall) => [
      replace<WatchedKeys["toResponses"]>(
        WatchedKeys.prototype,
        "toResponses",
        (original) =>
          function (this: WatchedKeys, message) {
            if (!this.request.fragment || !message.more) return original.call(this, message);
            countCall();
            const responses = original.call(this, { ...message, more: false });
            this.next = message.revision;
            return responses.map((response) => ({ ...response, fragment: true }));
          },
      ),
    ],
    script: {
      setup: { isCramped: true },
      seedsMax: 5,
      play(stage) {
        for (let count = 0; count < 4; count++) watch(stage, { via: "etcd" });
        const puts = [..."abcdefg"].map((key) => put("text", textToKey(key)));
        transact(stage, puts);
      },
    },
  },
];
