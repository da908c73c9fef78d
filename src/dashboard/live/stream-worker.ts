/** The shared worker: holds the streams that the tabs of this browser ask for. */
import { LiveStreams, type News, type Wish } from "./live-streams";

const streams = new LiveStreams();

addEventListener("connect", (event) => {
  const [port] = event instanceof MessageEvent ? event.ports : [];
  if (port === undefined) return;
  const stops = new Map<string, () => void>();
  const stop = (url: string) => {
    stops.get(url)?.();
    stops.delete(url);
  };
  port.addEventListener("message", ({ data: { headers, isWanted, url } }: MessageEvent<Wish>) => {
    stop(url);
    if (!isWanted) return;
    const tell = (told: unknown) => port.postMessage({ url, told } satisfies News);
    stops.set(url, streams.listen<unknown>(url, tell, headers));
  });
  port.start();
});
