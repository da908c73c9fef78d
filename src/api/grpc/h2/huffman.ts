/** The Huffman code of header fields. Source: RFC 7541, section 5.2 and appendix B. */

const END_OF_STRING = 256;

/**
 * The code length in bits of each symbol. The last symbol is end-of-string. The code is canonical,
 * so the lengths determine the codes.
 */
const LENGTHS = `
  13 23 28 28 28 28 28 28 28 24 30 28 28 30 28 28 28 28 28 28 28 28 30 28 28 28 28 28 28 28 28 28
  6 10 10 12 13 6 8 11 10 10 8 11 8 6 6 6 5 5 5 6 6 6 6 6 6 6 7 8 15 6 12 10
  13 6 7 7 7 7 7 7 7 7 7 7 7 7 7 7 7 7 7 7 7 7 7 7 8 7 8 13 19 13 14 6
  15 5 6 5 6 5 6 6 6 5 7 7 6 6 6 5 6 7 6 5 5 6 7 7 7 7 7 15 11 14 13 28
  20 22 20 20 22 22 22 23 22 23 23 23 23 23 24 23 24 24 22 23 24 23 23 23 23 21 22 23 22 23 23 24
  22 21 20 22 22 23 23 21 23 22 22 24 21 22 23 23 21 21 22 21 23 22 23 23 20 22 22 22 23 22 22 23
  26 26 20 19 22 23 22 25 26 26 26 27 27 26 24 25 19 21 26 27 27 26 27 24 21 21 26 26 28 27 27 27
  20 24 20 21 22 21 21 23 22 22 25 25 24 24 26 23 26 27 26 26 27 27 27 27 27 28 27 27 27 27 27 26
  30
`
  .trim()
  .split(/\s+/)
  .map(Number);

/** The code and its length for each symbol. */
export const HUFFMAN_CODES: readonly (readonly [code: number, bits: number])[] = canonicalCodes();

function canonicalCodes() {
  const codes: [number, number][] = LENGTHS.map((bits) => [0, bits]);
  let next = 0;
  for (let bits = 1; bits <= Math.max(...LENGTHS); bits++) {
    next *= 2;
    for (const code of codes) if (code[1] === bits) code[0] = next++;
  }
  return codes;
}

/**
 * The decoding tree. Index `2 * node + bit` holds the next node, or the bitwise complement of a
 * symbol at a leaf.
 */
const tree = buildTree();

function buildTree(): Int16Array {
  const nodes = new Int16Array(2 * HUFFMAN_CODES.length);
  let newest = 0;
  for (const [symbol, [code, bits]] of HUFFMAN_CODES.entries()) {
    let node = 0;
    for (let bit = bits - 1; bit > 0; bit--) {
      const branch = 2 * node + ((code >>> bit) & 1);
      if (nodes[branch] === 0) nodes[branch] = ++newest;
      node = nodes[branch] ?? 0;
    }
    nodes[2 * node + (code & 1)] = ~symbol;
  }
  return nodes;
}

/** Decodes `bytes` to a Latin-1 string. Returns null if they are not valid Huffman code. */
export function decodeHuffman(bytes: Uint8Array): string | null {
  let text = "";
  let node = 0;
  /** Counts the bits since the last symbol, and the ones among them, to validate the padding. */
  let bits = 0;
  let ones = 0;
  for (const byte of bytes) {
    for (let shift = 7; shift >= 0; shift--) {
      const bit = (byte >>> shift) & 1;
      const next = tree[2 * node + bit] ?? 0;
      bits++;
      ones += bit;
      if (next >= 0) {
        node = next;
        continue;
      }
      if (~next === END_OF_STRING) return null;
      text += String.fromCharCode(~next);
      node = 0;
      bits = 0;
      ones = 0;
    }
  }
  return bits < 8 && bits === ones ? text : null;
}
