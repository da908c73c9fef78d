/** Encoding of cluster members, used in configuration entries and snapshot headers. */
import {
  type Configuration,
  type DiskId,
  diskId,
  type Learner,
  type Member,
  nodeId,
  type RemovedMember,
} from "../model/types";
import type { ByteReader } from "./byte-reader";
import { type Field, MARK } from "./byte-writer";

/** A name is paired with the ID, so that a member without one is encoded as in all releases. */
export const memberFields = ({ diskId, id, name, peerAddress }: Member): readonly Field[] => [
  name === undefined ? id : [id, name],
  peerAddress,
  diskId,
];
export const learnerFields = (learner: Learner) => [...memberFields(learner), learner.stays];
export const removedFields = ({ diskId, id }: RemovedMember) => [id, diskId];

export function readMember(reader: ByteReader): Member {
  const isNamed = reader.consume(MARK.shortList | 2);
  return {
    id: nodeId(reader.positive()),
    ...(isNamed && { name: reader.text() }),
    peerAddress: reader.text(),
    diskId: readDisk(reader),
  };
}
export const readLearner = (reader: ByteReader): Learner => ({
  ...readMember(reader),
  stays: reader.boolean(),
});
export const readRemoved = (reader: ByteReader): RemovedMember => ({
  id: nodeId(reader.positive()),
  diskId: readDisk(reader),
});
const readDisk = (reader: ByteReader): DiskId | null =>
  reader.nil() ? null : diskId(reader.text());

/** The body of a configuration entry: lists of voters, learners and removed members. */
export const configurationField = ({ learners, removed, voters }: Configuration): Field => [
  voters.map(memberFields),
  learners.map(learnerFields),
  removed.map(removedFields),
];

/** The inverse of `configurationField`. Throws `MalformedError`. */
export function readConfiguration(reader: ByteReader): Configuration {
  const readList = <Item>(fields: number, read: (reader: ByteReader) => Item) =>
    reader.items(() => {
      reader.list(fields);
      return read(reader);
    });
  reader.list(3);
  const configuration = {
    voters: readList(3, readMember),
    learners: readList(4, readLearner),
    removed: readList(2, readRemoved),
  };
  const ids = Object.values(configuration).flatMap((list) => list.map(({ id }) => id));
  if (new Set(ids).size !== ids.length) reader.fail("duplicate member ID");
  return configuration;
}
