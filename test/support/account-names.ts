import { ACCOUNT_NAME_BYTES_MAX } from "../../src/model/limits";

/** Valid names of accounts and roles that URLs, terminals, pages or objects could misread. */
export const UNUSUAL_NAMES = [
  ...["system:kube-apiserver", "team/app", "team%2Fapp", "/app/", "../roles/x", "a\\b", "100%"],
  ...["%2e%2e", "a b", "a+b", " ", "a?b=c#d;e", "*", "__proto__", "constructor", "42", "true"],
  ...['{"a":1}', "<img src=x>", "line\nbreak\0\x1b[2J", "\ufeffroot", "\ufffd", "Jörg", "😀"],
  "é".repeat(ACCOUNT_NAME_BYTES_MAX / 2),
];
