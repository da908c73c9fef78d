/** The top-level layout of the playground. */
import { useSignal } from "@preact/signals";
import { useEffect } from "preact/hooks";
import { Logo, ThemeSelector } from "../../dashboard/panels/masthead-parts";
import { DEFAULT_PLAN } from "../engine/plan";
import type { Player } from "../live/player";
import { ActionsPanel } from "./actions-panel";
import { ChartPanel } from "./chart-panel";
import { ClusterPanel } from "./cluster-panel";
import { GlossaryPanel } from "./glossary-panel";
import { GuidePanel } from "./guide-panel";
import { LessonsPanel, RulesPanel } from "./lessons-panel";
import { LogsPanel } from "./logs-panel";
import { Transport } from "./playback-controls";
import { formatTime, StepsPanel } from "./steps-panel";

const COPIED_MS = 4000;

export function Page({ layoutWorker, player }: { player: Player; layoutWorker: string }) {
  const frame = player.slowFrame.value;
  const props = frame && { ...frame, player };
  return (
    <>
      <header class="masthead">
        <div class="masthead-in">
          <h1>
            <Logo />
            Raft playground
          </h1>
          <p class="tagline">A real Balsa cluster, running in this page</p>
          <ShareButton player={player} />
          <ThemeSelector />
        </div>
      </header>
      <main class="playground">
        <Notice player={player} />
        {props === null ? (
          <Starting player={player} />
        ) : (
          <>
            <GuidePanel {...props} />
            <div class="column stage">
              <ClusterPanel {...props} />
              <LogsPanel {...props} />
            </div>
            <Transport player={player} />
            <div class="column side">
              {props.run.cue === null && !props.run.isOver && <ActionsPanel {...props} />}
              <StepsPanel {...props} />
            </div>
            <div class="column menu">
              <LessonsPanel {...props} />
              <RulesPanel {...props} />
            </div>
            <GlossaryPanel />
            <ChartPanel {...props} layoutWorker={layoutWorker} />
          </>
        )}
      </main>
    </>
  );
}

/** A link to a late moment takes a while to replay, and the reader may prefer not to wait. */
function Starting({ player }: { player: Player }) {
  const seekingUs = player.seekingUs.value;
  if (seekingUs === null) return <p class="empty">Starting the cluster…</p>;
  return (
    <p class="empty">
      Replaying the link up to {formatTime(seekingUs)}…{" "}
      <button type="button" onClick={() => player.open(DEFAULT_PLAN)}>
        Start a new cluster instead
      </button>
    </p>
  );
}

function Notice({ player: { notice } }: { player: Player }) {
  const dismiss = () => {
    notice.value = null;
  };
  return (
    <div class="notices" role="alert">
      {notice.value !== null && (
        <p class="notice">
          {notice.value}
          <button type="button" onClick={dismiss}>
            Dismiss
          </button>
        </p>
      )}
    </div>
  );
}

function ShareButton({ player }: { player: Player }) {
  const result = useSignal<string | null>(null);
  useEffect(() => {
    if (result.value === null) return;
    const timer = setTimeout(() => {
      result.value = null;
    }, COPIED_MS);
    return () => clearTimeout(timer);
  }, [result.value]);
  const copy = async () => {
    const address = await player.share();
    try {
      await navigator.clipboard.writeText(address);
      result.value = "Link copied";
    } catch {
      // Pages that are served without TLS have no clipboard.
      result.value = "Copy the address bar";
    }
  };
  return (
    <button type="button" aria-live="polite" onClick={copy}>
      {result.value ?? "Share this moment"}
    </button>
  );
}
