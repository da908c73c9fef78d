/** Encoding of inquiries and their replies. Later versions may append fields. */
import {
  type BackupOffer,
  type Exclusion,
  type Inquiry,
  type InquiryReply,
  isNodeName,
  NAME_LENGTH_MAX,
} from "../model/enrollment";
import type { ClusterId, Configuration, DiskId, LogIndex, NodeId } from "../model/types";
import type { Field } from "./byte-writer";
import { configurationField, readConfiguration } from "./configurations";
import {
  appended,
  boolean,
  checked,
  type FieldType,
  integer,
  object,
  oneOf,
  orNull,
  packFields,
  positive,
  text,
  truncatedText,
  unpackFields,
} from "./field-types";

const TEXT_MAX = 512;
const LONG_TEXT_MAX = 4_096;

export const nodeName = checked(
  text(NAME_LENGTH_MAX),
  (name) => !isNodeName(name) && "invalid node name",
);
const name = nodeName;
const address = text(TEXT_MAX);
const diskId = text<DiskId>(TEXT_MAX);
const clusterId = text<ClusterId>(TEXT_MAX);
const configuration: FieldType<Configuration> = {
  write: (fields, value) => fields.push(configurationField(value)),
  read: readConfiguration,
};

const inquiryType = oneOf<Inquiry>({
  state: { name, address },
  enroll: {
    name,
    address,
    diskId,
    replaces: orNull(positive<NodeId>()),
    token: orNull(truncatedText(LONG_TEXT_MAX)),
    clusterTokenHash: text(TEXT_MAX),
  },
});

const backupOffer = oneOf<BackupOffer>({
  opened: { path: truncatedText(LONG_TEXT_MAX), checksum: integer() },
  unreadable: { reason: truncatedText(LONG_TEXT_MAX) },
});

const exclusion = appended(object<Exclusion>({ address, successor: orNull(clusterId) }), undefined);

const replyType = oneOf<InquiryReply>({
  empty: {
    name,
    diskId,
    plan: text(TEXT_MAX),
    pledge: orNull(text(LONG_TEXT_MAX)),
    backup: appended(backupOffer, undefined),
  },
  removed: { name, diskId, clusterId, exclusion },
  member: {
    nodeId: positive<NodeId>(),
    diskId,
    clusterId,
    hasLeader: boolean,
    founders: configuration,
    committed: configuration,
    committedIndex: integer<LogIndex>(),
    mayVote: appended(boolean, undefined),
    hasData: appended(boolean, undefined),
    exclusion,
  },
  failed: { reason: truncatedText(LONG_TEXT_MAX), mayVote: appended(boolean, undefined) },
});

function encode<T>(type: FieldType<T>, value: T): Uint8Array {
  const fields: Field[] = [];
  type.write(fields, value);
  return packFields(fields);
}

export const encodeInquiry = (inquiry: Inquiry): Uint8Array => encode(inquiryType, inquiry);
export const encodeInquiryReply = (reply: InquiryReply): Uint8Array => encode(replyType, reply);

/** Throws `MalformedError`. */
export const decodeInquiry = (bytes: Uint8Array): Inquiry =>
  inquiryType.read(unpackFields(bytes, "inquiry"));

/** Throws `MalformedError`. */
export const decodeInquiryReply = (bytes: Uint8Array): InquiryReply =>
  replyType.read(unpackFields(bytes, "inquiry reply"));
