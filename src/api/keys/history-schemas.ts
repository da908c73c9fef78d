/** What is told of the changes of keys: those that are kept, and those to come. */
import { Type } from "@sinclair/typebox";
import {
  answer,
  Count,
  Encoding,
  JsonValue,
  KeyValueAnswer,
  keyFacts,
  keyFields,
  OrNull,
} from "../schemas";

const setChange = {
  type: Type.Literal("set"),
  ...keyFields,
  value: JsonValue,
  encoding: Encoding,
  ...keyFacts,
};
const deleteChange = { type: Type.Literal("delete"), ...keyFields, mod_revision: Count };
export const HistoryAnswer = answer(
  {
    items: Type.Array(Type.Union([answer(setChange), answer(deleteChange)])),
    next_before: OrNull(
      Type.Integer({ description: "`before` for the next page; null on the last." }),
    ),
    revision: Count,
  },
  {
    examples: [
      {
        items: [
          { type: "delete", key: "name", mod_revision: 2 },
          {
            ...{ type: "set", key: "name", value: "balsa" },
            ...{ create_revision: 1, mod_revision: 1, version: 1 },
          },
        ],
        next_before: null,
        revision: 2,
      },
    ],
  },
);
const previous = Type.Optional(OrNull(KeyValueAnswer));
/** What one event of `GET /v1/watch` carries. */
export const WatchedRevision = answer(
  {
    revision: Count,
    events: Type.Array(
      Type.Union([answer({ ...setChange, previous }), answer({ ...deleteChange, previous })]),
    ),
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
