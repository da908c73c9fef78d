/** Access to a node's internals, for mutants only. */

import type { NodeActor } from "../../../src/actors/node.actor";
import type { NodeParts } from "../../../src/actors/node-parts";
import type { Clock } from "../../../src/actors/runtime/clock";
import type { Renewals } from "../../../src/actors/writes/renewals";

export const partsOf = ({ parts }: NodeActor): NodeParts => parts;
export const renewalsOf = ({ parts }: NodeActor): Renewals => parts.renewals;
export const clockOf = ({ handle }: NodeActor): Clock => Reflect.get(handle, "options").clock;
