/** Response schemas for key history and watch events. */
import { Type } from "@sinclair/typebox";
import {
  Count,
  Encoding,
  JsonValue,
  KeyValueAnswer,
  keyFields,
  keyMetadata,
  named,
  OrNull,
  responseObject,
  TYPE_NAME,
} from "../schemas";

const setChange = {
  type: Type.Literal("set"),
  ...keyFields,
  value: JsonValue,
  encoding: Encoding,
  ...keyMetadata,
};
const deleteChange = { type: Type.Literal("delete"), ...keyFields, mod_revision: Count };
const time = Type.Optional(
  Type.String({
    description: "The approximate time of the change in ISO 8601, if the node knows it.",
  }),
);
const changes = [
  responseObject({ ...setChange, time }),
  responseObject({ ...deleteChange, time }),
] as const;
const KeyChange = Type.Union([...changes], {
  [TYPE_NAME]: "KeyChange",
  description: "A change of a key: a new version, or its deletion.",
});
export const HistoryAnswer = named(
  "HistoryPage",
  "The changes of a key, newest first.",
  {
    items: Type.Array(KeyChange),
    next_before: OrNull(
      Type.Integer({
        description: "Pass it as `before` to get the next page. Null on the last page.",
      }),
    ),
    revision: Count,
  },
  {
    examples: [
      {
        items: [
          { type: "delete", key: "name", mod_revision: 2, time: "2026-03-02T09:15:04Z" },
          {
            type: "set",
            key: "name",
            value: "balsa",
            create_revision: 1,
            mod_revision: 1,
            version: 1,
          },
        ],
        next_before: null,
        revision: 2,
      },
    ],
  },
);
const previous = Type.Optional(
  OrNull(KeyValueAnswer, { description: "Present with `previous`; null if the key was absent." }),
);
const WatchedChange = Type.Union(
  [responseObject({ ...setChange, previous }), responseObject({ ...deleteChange, previous })],
  { [TYPE_NAME]: "WatchedChange", description: "A change of a watched key." },
);
export const WatchProgress = named("WatchProgress", "The data of a `progress` event of a watch.", {
  revision: Count,
});
export const WatchedRevision = named(
  "WatchEvent",
  "The data of a `change` event of a watch.",
  {
    revision: Count,
    events: Type.Array(WatchedChange),
    more: Type.Optional(
      Type.Literal(true, { description: "The rest of the revision follows in further events." }),
    ),
  },
  {
    examples: [
      { revision: 2, events: [{ type: "delete", key: "name", mod_revision: 2, previous: null }] },
    ],
  },
);
