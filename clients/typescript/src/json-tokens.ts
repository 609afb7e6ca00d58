// Bounds the memory of a parsed response. A limit in bytes does not, because a tiny object takes many times its text.

const MAX_TOKENS = 2 ** 24;
/** The tokens that a text may have beyond one for each of its characters. */
const SPARE_TOKENS = 2 ** 16;

/** Whether a text has too many tokens to be parsed. A comma or colon counts as one, an array as 4 and an object as 16. */
export function hasTooManyTokens(text: string): boolean {
  let left = Math.min(MAX_TOKENS, text.length + SPARE_TOKENS);
  let inString = false;
  for (let index = 0; index < text.length && left >= 0; index++) {
    const character = text[index];
    if (character === '"') inString = !inString;
    else if (inString) index += character === "\\" ? 1 : 0;
    else if (character === "{") left -= 16;
    else if (character === "[") left -= 4;
    else if (character === "," || character === ":") left -= 1;
  }
  return left < 0;
}
