/** Prints the spans that the manual's lines, which the test writes to `tracing.ts`, produce. */
import { createClient } from "@balsa/client";
import { trace } from "@opentelemetry/api";
import {
  InMemorySpanExporter,
  NodeTracerProvider,
  SimpleSpanProcessor,
} from "@opentelemetry/sdk-trace-node";
import "./tracing.js";

const exporter = new InMemorySpanExporter();
new NodeTracerProvider({ spanProcessors: [new SimpleSpanProcessor(exporter)] }).register();
const client = createClient();

const handle = (name, work) =>
  trace.getTracer("app").startActiveSpan(name, (span) => work().finally(() => span.end()));
await Promise.all([
  handle("first", () => client.set("traced", "a secret")),
  handle("second", () => client.delete("traced", { ifRevision: 0 }).catch(() => {})),
]);

const spans = exporter.getFinishedSpans();
const nameOf = (id) => spans.find((span) => span.spanContext().spanId === id)?.name;
const calls = spans.filter(({ parentSpanContext }) => parentSpanContext !== undefined);
const describe = ({ attributes, name, parentSpanContext, status }) => ({
  name,
  parent: nameOf(parentSpanContext.spanId),
  status: status.code,
  attributes,
});
console.log(JSON.stringify(calls.map(describe)));
