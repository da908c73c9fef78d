/** State shared by all panels: the cluster, and the user's selections and drafts. */

import { batch, computed, effect, signal, untracked } from "@preact/signals";
import ELK from "elkjs/lib/elk-api";
import { type DrawnChart, layOutChart } from "../view/chart-overview";
import { aggregateLoad, type LoadColumns, withLoad } from "../view/load";
import { fillFromHistory, mergeIntervals } from "../view/load-history";
import { chooseShownNode } from "../view/node-view";
import { type LogSearch, NO_PLACE, type Place, splitPlace, withPlace } from "../view/place";
import { parseRoute, type Route } from "../view/route";
import { attempt } from "./clients";
import { startClock, wallMs } from "./clock";
import { ClusterFeed } from "./cluster-feed";
import { Drafts } from "./drafts";
import { sharedStreams } from "./live-streams";
import { learnNames } from "./node-names";
import { storedToken, token } from "./session";

export class PageModel {
  readonly cluster: ClusterFeed;
  readonly layouts: ChartLayouts;
  /** The chosen node; null for the current leader. */
  readonly chosenNode = signal<number | null>(null);
  readonly logSearch = signal<LogSearch>(NO_PLACE);
  /** The machine whose chart is drawn. */
  readonly machine = signal("raft");

  readonly route = signal<Route>({ view: "cluster", key: null });
  readonly drafts = new Drafts();

  /** The live samples, one per clock tick. */
  readonly load = signal<LoadColumns>({ times: [], loads: [] });
  /** The live samples, and the nodes' history where there are none. */
  readonly plottedLoad = computed(() => fillFromHistory(this.load.value, this.loadHistory.value));
  private readonly loadHistory = computed(() =>
    mergeIntervals(this.cluster.feeds.value.map((feed) => feed.loadHistory.value)),
  );

  readonly leader = computed(() => this.cluster.state.value.leader);
  /** The chosen node, unless it has left the cluster. */
  readonly pinnedNode = computed(
    () => this.cluster.nodes.value.find(({ id }) => id === this.chosenNode.value) ?? null,
  );
  /** The node that is shown in detail. */
  readonly shownNode = computed(() => {
    const { homeId, nodes, unconfirmed } = this.cluster;
    const leaderId = this.lastLeader.value;
    const lacksDetails = unconfirmed.value.some(({ id }) => id === leaderId);
    const preferred = lacksDetails ? [homeId.value] : [leaderId, homeId.value];
    return this.pinnedNode.value ?? chooseShownNode(nodes.value, preferred);
  });
  readonly shownFeed = computed(() => {
    const shown = this.shownNode.value;
    return shown === null ? null : this.cluster.feedOf(shown.id);
  });
  /** The last known leader, so that the page does not jump during an election. */
  private readonly lastLeader = signal<number | null>(null);
  /** Marks the entries of the browser's history that were visited since the last sign-out. */
  private sessionMark = Math.random();
  /** Notifies the other tabs of the account that has signed out. */
  private readonly signOuts = new BroadcastChannel("balsa-sign-out");

  constructor(members: readonly string[], workers: { layout: string; streams: string }) {
    this.cluster = new ClusterFeed(
      members,
      sharedStreams(workers.streams, () => token.peek()),
    );
    this.layouts = new ChartLayouts(this.cluster, workers.layout);
    this.readAddress(null);
    effect(() => {
      const leader = this.leader.value;
      if (leader !== null) this.lastLeader.value = leader.id;
    });
    effect(() => learnNames(this.cluster.status.value?.nodes ?? []));
    effect(() => this.sampleLoad(wallMs.value));
  }

  /** Removes the credentials, the drafts and all data from the page, without any request. */
  signOut(): void {
    this.signOuts.postMessage(this.cluster.account.peek());
    this.drafts.clear();
    this.endSession();
  }

  /** Keeps the drafts, because the user was not asked about them. */
  private endSession(): void {
    this.load.value = { times: [], loads: [] };
    this.cluster.signIn("");
    this.sessionMark = Math.random();
    this.logSearch.value = NO_PLACE;
    // The rest of the address can name a key.
    location.replace(`#${this.route.peek().view}`);
  }

  /**
   * A new link without a place, such as that of another view, keeps the current one. Back restores
   * the place of an entry in the history, unless that is from another session.
   */
  private readAddress(visitedIn: unknown): void {
    const { place: named, route } = splitPlace(location.hash);
    const own = visitedIn === this.sessionMark ? (named ?? NO_PLACE) : null;
    const place = visitedIn === null ? named : own;
    batch(() => {
      this.route.value = { ...(parseRoute(route) ?? this.route.peek()) };
      if (place === null) return;
      this.chosenNode.value = place.node;
      const { account, prefix } = this.logSearch.peek();
      // Setting an equal search would run it again.
      if (place.prefix !== prefix || place.account !== account) this.logSearch.value = place;
    });
  }

  private writePlace(place: Place): void {
    const hash = withPlace(splitPlace(location.hash).route, place);
    history.replaceState(this.sessionMark, "", hash || location.href.split("#", 1)[0]);
  }

  private sampleLoad(atMs: number): void {
    untracked(() => {
      const fresh = this.cluster.feeds.value.filter((feed) => this.cluster.isFresh(feed));
      const readings = fresh.flatMap(({ reading }) => reading.value ?? []);
      const load = aggregateLoad(readings);
      if (readings.length > 0) this.load.value = withLoad(this.load.value, atMs, load);
      else if (this.cluster.state.value.isUnreachable && this.load.value.times.length > 0)
        this.load.value = withLoad(this.load.value, atMs, { ...load, isSilent: true });
    });
  }

  /** Connects while the tab is visible. A hidden tab holds no connections. */
  start(): void {
    let stopClock = () => {};
    const listen = () => {
      stopClock();
      if (document.hidden) return this.cluster.stop();
      this.cluster.start();
      stopClock = startClock();
    };
    listen();
    document.addEventListener("visibilitychange", listen);
    addEventListener("beforeunload", (event) => {
      if (this.drafts.describeUnsaved() !== null) event.preventDefault();
    });
    this.signOuts.addEventListener("message", ({ data: account }) => {
      if (account === this.cluster.account.peek() && token.peek() !== "") this.endSession();
    });
    // Back can restore this page from memory, after a later one has ended its session.
    addEventListener("pageshow", () => {
      const stored = storedToken();
      if (stored === token.peek()) return;
      this.endSession();
      if (stored !== "") this.cluster.signIn(stored);
    });
    addEventListener("hashchange", () => {
      const before = this.route.peek();
      this.readAddress(history.state);
      if (this.route.value.view !== before.view) scrollTo(0, 0);
    });
    const keepPlace = () =>
      this.writePlace({ ...this.logSearch.value, node: this.chosenNode.value });
    effect(keepPlace);
    this.route.subscribe(keepPlace);
  }
}

/** Reads each chart once, and lays it out in a worker. */
class ChartLayouts {
  private readonly elk: InstanceType<typeof ELK>;
  /** Cached by chart name, because charts are the same on every node. */
  private readonly drawn = new Map<string, Promise<DrawnChart | null>>();

  /** Starts the worker at once, because its node may be down when the first chart is opened. */
  constructor(
    private readonly cluster: ClusterFeed,
    workerUrl: string,
  ) {
    this.elk = new ELK({ workerUrl });
  }

  /** The chart with its layout; null if no node responds. */
  async draw(name: string): Promise<DrawnChart | null> {
    const cached = this.drawn.get(name);
    if (cached !== undefined) return cached;
    const drawing = this.layOut(name);
    this.drawn.set(name, drawing);
    const done = await drawing;
    if (done === null) this.drawn.delete(name);
    return done;
  }

  private async layOut(name: string): Promise<DrawnChart | null> {
    const chart = await attempt(this.cluster.client().inspection.chart(name));
    if (chart instanceof Error) return null;
    return layOutChart(chart, this.elk);
  }
}
