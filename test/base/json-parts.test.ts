import { expect, test } from "bun:test";
import { splitJson } from "../../src/base/json/parts";

test.each([
  ["[]", []],
  ["{}", []],
  [" [ ] ", []],
  ["[1.0]", ["1.0"]],
  ['[[],{"a":[1,2]},-0]', ["[]", '{"a":[1,2]}', "-0"]],
  ['{"2":"a,\\":]","1":[{}, null]}', ['"a,\\":]"', "[{},null]"]],
  ['\n[ "a b" ,\ttrue ]', ['"a b"', "true"]],
])("splits %j into its values without reformatting them", (json, parts) => {
  expect(splitJson(json)).toEqual(parts);
});
